//go:build linux

package live_test

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// Each of 30 daily exports contains seven days of rows. With a key column, importing them gives the
// same rows and splits as one combined export, at least half as fast as version 2 imports them
// without a key.
func TestDailyExports(t *testing.T) {
	tier.Scale.Require(t)
	daily := tier.Size(10_000) // new rows in each export
	old, s := newSite(t), newSite(t)
	old.binary = tier.Input(t, "OLD")
	s.choir("data", "generate", "shop", "--sessions", fmt.Sprint(36*daily), "--to", "all")
	plain, keyed := s.path("all", "shop.yaml"), s.path("keyed.yaml")
	lines := strings.SplitAfter(read(t, s.path("all", "sessions.csv")), "\n")
	writeText(t, keyed, read(t, plain)+"  - {name: session, key: true}\n")
	for _, site := range []*site{old, s} {
		site.bootstrap()
		site.enrol("n1")
	}
	var wall, cpu [2]time.Duration
	for day := range 30 {
		file := s.path(fmt.Sprintf("day%d.csv", day))
		writeText(t, file, lines[0]+strings.Join(lines[1+day*daily:][:7*daily], ""))
		for i, site := range []*site{old, s} {
			start, used := time.Now(), processorTime(t, site.procs["n1"])
			flags := [][]string{{"--schema", plain}, {"--schema", keyed, "--exports", "rows"}}[i]
			site.choir(append([]string{"data", "import", "--config", "n1.yaml", file}, flags...)...)
			wall[i] += time.Since(start)
			cpu[i] += processorTime(t, site.procs["n1"]) - used
		}
		_ = os.Remove(file)
	}
	s.enrol("n2")
	s.choir("data", "import", "--config", "n2.yaml", "--schema", keyed, s.path("all", "sessions.csv"))
	if got, want := s.splits("n1"), s.splits("n2"); !slices.Equal(got, want) {
		t.Errorf("30 exports have the splits %v, one has %v", got, want)
	}
	rate := func(d time.Duration) float64 { return float64(30*7*daily) / d.Seconds() }
	t.Logf("rows in the splits: %v, without a key %v", s.splits("n1"), old.splits("n1"))
	t.Logf("rows/s: %.0f, old %.0f; by the node's processor time %.0f, old %.0f",
		rate(wall[1]), rate(wall[0]), rate(cpu[1]), rate(cpu[0]))
	if cpu[1] > 2*cpu[0] {
		t.Error("less than half as fast")
	}
}

func writeText(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// splits returns a node's numbers of training and validation rows.
func (s *site) splits(node string) []int {
	sums := make([]int, 2)
	list := s.choir("data", "list", "--config", node+".yaml", "-o", "json")
	for _, i := range decode[struct {
		Imports []struct{ Train, Validation int }
	}](s.t, list).Imports {
		sums[0], sums[1] = sums[0]+i.Train, sums[1]+i.Validation
	}
	return sums
}

// processorTime returns the CPU time that a process has used, with a resolution of 10 ms.
func processorTime(t *testing.T, p *process) (used time.Duration) {
	_, stat, _ := strings.Cut(read(t, fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid)), ") ")
	for _, field := range strings.Fields(stat)[11:13] {
		ticks, _ := strconv.Atoi(field)
		used += time.Duration(ticks) * 10 * time.Millisecond
	}
	return used
}
