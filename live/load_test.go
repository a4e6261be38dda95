//go:build linux

package live_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// loadTime is how long a benchmark sends requests.
const loadTime = 15 * time.Second

// maxIdleBytes is the limit on the resident memory of an idle node or coordinator.
const maxIdleBytes = 55_000_000

// useInstalledBinary makes the site run a copy of the binary, as users do. Linux may map more of a
// file that the linker has just written, which adds about 10 MB to a process's resident memory.
func (s *site) useInstalledBinary() {
	s.t.Helper()
	installed := filepath.Join(s.t.TempDir(), "choir")
	if out, err := exec.Command("cp", s.binary, installed).CombinedOutput(); err != nil {
		s.t.Fatalf("copy the binary: %v\n%s", err, out)
	}
	s.binary = installed
}

// Idle processes need little memory.
func TestIdleMemory(t *testing.T) {
	tier.Limits.Require(t)
	s := stopped(t)
	s.useInstalledBinary()
	s.startAll()
	time.Sleep(15 * time.Second) // the test measures idle processes
	for name, p := range s.procs {
		resident := p.memory(t)
		t.Logf("%s: %.1f MB RSS", name, float64(resident)/1e6)
		if resident > maxIdleBytes {
			t.Errorf("%s: want at most %d bytes", name, maxIdleBytes)
		}
	}
}

// served returns a federation in which n1 serves predictions, with the URL and body of a valid
// request.
func served(t testing.TB) (s *site, url, body string) {
	t.Helper()
	s = federation(t)
	s.submit("purchase", small(3))
	s.ended("purchase", tier.Timeout)
	m := regexp.MustCompile(`(?m)^http:\s*"?([^"\s#]+)`).FindStringSubmatch(read(t, s.path("n1.yaml")))
	if m == nil {
		t.Fatal("n1.yaml names no prediction server")
	}
	url = "http://" + m[1] + "/v2/models/purchase"
	eventually(t, tier.Timeout, "n1 serves the release", func() error {
		code, _, err := get(url + "/ready")
		if err == nil && code != 200 {
			err = fmt.Errorf("%d", code)
		}
		return err
	})
	_, text, err := get(url)
	if err != nil {
		t.Fatal(err)
	}
	return s, url + "/infer", requestFor(t, text)
}

// requestFor builds a one-row request from the model's metadata, with a value for every column.
func requestFor(t testing.TB, metadata string) string {
	t.Helper()
	m := decode[struct {
		Inputs []struct{ Name, Datatype string }
	}](t, metadata)
	var inputs []string
	for _, in := range m.Inputs {
		value, ok := map[string]string{"FP64": "1", "BOOL": "true",
			"BYTES": map[string]string{"device": `"desktop"`, "source": `"mail"`,
				"category": `"books"`}[in.Name]}[in.Datatype]
		if ok {
			inputs = append(inputs,
				fmt.Sprintf(`{"name":%q,"datatype":%q,"shape":[1],"data":[%s]}`, in.Name, in.Datatype, value))
		}
	}
	return `{"inputs":[` + strings.Join(inputs, ",") + `]}`
}

// tool finds a load generator.
func tool(t testing.TB, name string) string {
	t.Helper()
	if name == "vegeta" {
		path := filepath.Join(t.TempDir(), "vegeta")
		if out, err := exec.Command("go", "-C", "../tools", "build", "-o", path,
			"github.com/tsenart/vegeta/v12").CombinedOutput(); err != nil {
			t.Fatalf("build vegeta: %v\n%s", err, out)
		}
		return path
	}
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("there is no %s here (Debian: apt-get install %s)", name, name)
	}
	return path
}

// attack holds vegeta's report.
type attack struct {
	Latencies struct {
		P50  time.Duration `json:"50th"`
		P99  time.Duration `json:"99th"`
		Max  time.Duration
		Mean time.Duration
	}
	Requests int
	Rate     float64
	Success  float64
	Codes    map[string]int `json:"status_codes"`
	Errors   []string
}

// report records the 99th percentile of the latency. All requests must have succeeded.
func (a attack) report(b *testing.B, unit string) {
	b.Helper()
	if a.Success < 1 {
		b.Errorf("requests failed: %v, %v", a.Codes, a.Errors)
	}
	b.ReportMetric(1000*a.Latencies.P99.Seconds(), unit)
}

// vegeta sends requests at a constant rate over 16 connections. The function it returns waits for
// the report. With a duration of 0, requests are sent until that function is called.
func vegeta(t testing.TB, url, body string, rate int, d time.Duration) (report func() attack) {
	t.Helper()
	path, dir := tool(t, "vegeta"), t.TempDir()
	write(t, filepath.Join(dir, "body"), body)
	args := []string{"attack", "-rate", strconv.Itoa(rate), "-connections", "16", "-max-workers", "16",
		"-workers", "16", "-duration", d.String(), "-body", filepath.Join(dir, "body"), "-header",
		"Content-Type: application/json", "-output", filepath.Join(dir, "results")}
	cmd := exec.CommandContext(t.Context(), path, args...)
	// vegeta shares the cores with the server, so its own garbage collection can appear in p99.
	cmd.Env = append(cmd.Environ(), "GOGC=800")
	cmd.Stdin = strings.NewReader("POST " + url + "\n")
	var errs bytes.Buffer
	cmd.Stderr = &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return func() attack {
		t.Helper()
		if d == 0 {
			_ = cmd.Process.Signal(os.Interrupt) // Wait reports a failure
		}
		if err := cmd.Wait(); err != nil {
			t.Fatalf("vegeta: %v\n%s", err, &errs)
		}
		out, err := exec.Command(path, "report", "-type", "json", filepath.Join(dir, "results")).Output()
		if err != nil {
			t.Fatal(err)
		}
		var a attack
		if err := json.Unmarshal(out, &a); err != nil {
			t.Fatal(err)
		}
		t.Logf("%.0f/s asked, %.0f/s sent, %d requests: p50 %v, p99 %v, max %v, %.4f %% succeeded %v",
			float64(rate), a.Rate, a.Requests,
			a.Latencies.P50.Round(time.Microsecond), a.Latencies.P99.Round(time.Microsecond),
			a.Latencies.Max.Round(time.Microsecond), 100*a.Success, a.Errors)
		return a
	}
}

// BenchmarkLoad measures predictions over HTTP with 16 connections: the throughput, and the latency
// at 5,000 requests a second.
func BenchmarkLoad(b *testing.B) {
	_, url, body := served(b)
	dir := b.TempDir()
	script := fmt.Sprintf("wrk.method = \"POST\"\nwrk.headers[\"Content-Type\"] = \"application/json\"\nwrk.body = [==[%s]==]\n", body)
	write(b, filepath.Join(dir, "post.lua"), script)
	out, err := exec.Command(tool(b, "wrk"), "-t", "1", "-c", "16", "-d",
		fmt.Sprintf("%ds", int(loadTime.Seconds())), "--latency", "-s", filepath.Join(dir, "post.lua"),
		url).CombinedOutput()
	if err != nil {
		b.Fatalf("wrk: %v\n%s", err, out)
	}
	b.Logf("wrk, 16 connections:\n%s", out)
	m := regexp.MustCompile(`Requests/sec:\s+([0-9.]+)`).FindSubmatch(out)
	if m == nil || bytes.Contains(out, []byte("Non-2xx")) {
		b.Fatal("requests failed")
	}
	rate, _ := strconv.ParseFloat(string(m[1]), 64)
	b.ReportMetric(rate, "requests/s")
	vegeta(b, url, body, 5000, loadTime)().report(b, "p99-ms")
}

// BenchmarkLoadWhileTraining measures predictions while the same process is training.
func BenchmarkLoadWhileTraining(b *testing.B) {
	s, url, body := served(b)
	s.submit("heavy", map[string]string{"rounds": "1000",
		"architecture": "{name: mlp, hidden: [256, 256]}", "local": "{epochs: 20}", "duration": "60s",
		"where": "region in [1, 2]"})
	eventually(b, tier.Timeout, "heavy trains", func() error {
		j, err := s.job("heavy")
		if err == nil && j.Round < 1 {
			err = fmt.Errorf("round %d", j.Round)
		}
		return err
	})
	before, _ := s.job("heavy")
	a := vegeta(b, url, body, 200, loadTime)()
	after, err := s.job("heavy")
	if err != nil {
		b.Fatal(err)
	}
	b.Logf("meanwhile rounds %d to %d were trained", before.Round, after.Round)
	a.report(b, "p99-ms")
}

// Releases are swapped under load: no request fails.
func TestSwapUnderLoad(t *testing.T) {
	tier.Scale.Require(t)
	s, url, body := served(t)
	s.procs["n1"].stop(t) // a release may happen to be worse, and must be served anyway
	write(t, s.path("n1.yaml"), read(t, s.path("n1.yaml"))+"\nserve_worse: true\n")
	s.again("n1")
	s.ready("n1")
	first := s.version(url)
	report := vegeta(t, url, body, 1000, 0)
	for i := range tier.Size(100) {
		s.choir("job", "continue", "purchase", "--rounds", "1")
		eventually(t, tier.Timeout, "the next release is served", func() error {
			if v := s.version(url); v < first+uint64(i)+1 {
				return fmt.Errorf("version %d", v)
			}
			return nil
		})
	}
	a := report()
	t.Logf("from version %d to %d", first, s.version(url))
	if a.Success < 1 {
		t.Errorf("%v of %d requests failed: %v", a.Codes, a.Requests, a.Errors)
	}
}

// version returns the version of the release that serves predictions.
func (s *site) version(url string) uint64 {
	_, text, err := get(strings.TrimSuffix(url, "/infer"))
	if err != nil {
		return 0
	}
	m := decode[struct{ Versions []string }](s.t, text)
	if len(m.Versions) == 0 {
		return 0
	}
	v, _ := strconv.ParseUint(m.Versions[0], 10, 64)
	return v
}

// Many node processes on one machine run 20 rounds of the purchase job.
func TestFleet(t *testing.T) {
	tier.Scale.Require(t)
	size := max(5, tier.Size(50))
	s := federation(t)
	names := []string{"n1", "n2", "n3"} // these nodes already have data
	more := size - len(names)
	s.choir("token", "create", "--count", strconv.Itoa(more), "--out", "fleet.token")
	for i := range more {
		name := fmt.Sprintf("n%d", 100+i)
		names = append(names, name)
		s.copyConfig("n1", name)
		s.start(name, "node", "--join-file", fmt.Sprintf("fleet-%d.token", i+1), "--config", name+".yaml")
	}
	for i, name := range names[3:] {
		s.ready(name)
		s.generate(name, 1000+i, 300)
	}
	keys := map[string]string{"rounds": "20", "goal": strconv.Itoa(size),
		"minimum_cohort": strconv.Itoa(size)}
	start := time.Now()
	s.submit("purchase", keys)
	j := s.ended("purchase", 10*time.Minute)
	took := time.Since(start)
	for _, r := range j.Rounds {
		if r.State != "closed" || r.Accepted != size {
			t.Errorf("round %d attempt %d: %s with %d updates", r.Round, r.Attempt, r.State, r.Accepted)
		}
	}
	var largest int64
	for _, n := range names {
		if !s.procs[n].running() {
			t.Errorf("%s has ended", n)
			continue
		}
		largest = max(largest, s.procs[n].memory(t))
	}
	t.Logf("%d nodes, %d rounds with statistics, release and gates in %v: %.2f s/round; largest node %.1f MB RSS", size, j.Round, took.Round(time.Millisecond), took.Seconds()/float64(j.Round), float64(largest)/1e6)
}
