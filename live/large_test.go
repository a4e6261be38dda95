//go:build linux

package live_test

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
)

const largeNodes = 3

func largeParameters() int { return tier.Size(50_000_000) }

// Three rounds of FedAvg use at most 5 times the model's size in memory on the coordinator, and 4
// times on a node. Much smaller models exceed these ratios, because each process has a fixed
// overhead. The other jobs only need to stay within their estimates.
func TestLargeModel(t *testing.T) {
	tier.Scale.Require(t)
	for _, c := range []struct {
		name, keys string
		bounded    bool
	}{
		{"plain", "publish: none\ncompression: {codec: none}", true},
		{"adaptive", "publish: none\ncompression: {codec: adaptive}", true},
		{"release", "", false},
		{"scaffold", "publish: none\nstrategy: {name: scaffold}", false},
		{"adam", "publish: none\nstrategy: {name: fedadam}\n" +
			"local: {optimiser: {kind: adam}, learning_rate: 0.0001}", false},
		{"median", "publish: none\nrobust: {rule: median}", false},
		{"masked", "publish: none\nprivacy: {updates: masked}", false},
		{"private", "publish: none\nprivacy: {protect: example, epsilon: 8}", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			rounds := 2
			if c.bounded {
				rounds = 3
			}
			coordinator, node := peaksOf(t, rounds, c.keys)
			if c.bounded && (coordinator > 5 || node > 4) {
				t.Error("want at most 5 times the model on the coordinator, and 4 times on a node")
			}
		})
	}
}

// peaksOf trains a large mlp, and returns the peak resident memory divided by the model's size. The
// peaks must be within the estimates. One extra node has too little memory, so it declines and
// reports its estimate.
func peaksOf(t *testing.T, rounds int, keys string) (coordinator, node float64) {
	s := newSite(t)
	s.bootstrap()
	var nodes []string
	for i := range largeNodes {
		nodes = append(nodes, s.nodeWith(i+1, ""))
	}
	small, c1 := s.nodeWith(0, "memory: 48MiB"), s.procs["c1"]
	// The coordinator used 256 MiB for scrypt to decrypt its keys. This resets the peak that Linux
	// recorded.
	write(t, fmt.Sprintf("/proc/%d/clear_refs", c1.cmd.Process.Pid), "5")
	// the other layers have the remaining parameters
	width := int(math.Sqrt(float64(largeParameters()))) - 12
	s.submitText("large", fmt.Sprintf("schema: shop.yaml\nrounds: %d\nduration: 20m\n"+
		"minimum_cohort: %d\narchitecture: {name: mlp, hidden: [%d, %[3]d]}\n%s\n",
		rounds, len(nodes), width, keys))
	s.until(10*time.Minute, "memory: it needs about", "job", "show", "large")
	if j := s.ended("large", time.Hour); j.State != "finished" {
		t.Fatalf("%+v", j)
	}
	declined := s.choir("node", "status", "--config", small+".yaml")
	for _, n := range nodes {
		if keys == "" {
			s.until(10*time.Minute, "probability", append([]string{"predict", "large", "--config",
				n + ".yaml"}, strings.Fields(session)...)...)
			// includes the node's model comparisons
			node = max(node, float64(s.procs[n].status(t, "VmHWM:")))
			continue
		}
		estimate := largestSize(t, declined, "its update: about ") + 32<<20 // plus the program itself
		node = max(node, peakWithin(t, n, s.procs[n], estimate))
	}
	coordinator = peakWithin(t, "c1", c1, largestSize(t, c1.log.String(), " memory="))
	model := 4 * float64(largeParameters())
	t.Logf("model %.0f MB: coordinator %.0f MB, %.2f times; node %.0f MB, %.2f times", model/1e6,
		coordinator/1e6, coordinator/model, node/1e6, node/model)
	return coordinator / model, node / model
}

// nodeWith enrols a node that has some rows, and extra keys in its configuration.
func (s *site) nodeWith(number int, keys string) (name string) {
	name = fmt.Sprint("n", number)
	write(s.t, s.path(name+".yaml"), fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: 127.0.0.1:%s\n"+
		"health: 127.0.0.1:%s\n%s\n", name, freeport.Port(s.t), freeport.Port(s.t), keys))
	s.enrol(name)
	s.generate(name, number+1, 160)
	return name
}

// peakWithin checks a process's peak memory against the estimate, and returns the peak. Estimates
// exclude mapped files, which Linux can evict.
func peakWithin(t *testing.T, name string, p *process, estimate int64) float64 {
	peak, mapped := p.status(t, "VmHWM:"), p.status(t, "RssFile:")
	t.Logf("%s: %d MB, of which %d are mapped files; the estimate is %d", name, peak/1e6, mapped/1e6,
		estimate/1e6)
	if peak-mapped > estimate {
		t.Errorf("%s takes more than its estimate", name)
	}
	return float64(peak)
}

// largestSize returns the largest size that follows the given words in text.
func largestSize(t *testing.T, text, words string) (bytes int64) {
	for _, m := range regexp.MustCompile(words+`(\d+)MiB`).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.ParseInt(m[1], 10, 64)
		bytes = max(bytes, n<<20)
	}
	if bytes == 0 {
		t.Fatalf("no size behind %q:\n%s", words, text)
	}
	return bytes
}
