//go:build linux

package live_test

import (
	"flag"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"choir.example/internal/leaf/freeport"
)

var (
	largeParameters = flag.Int("parameters", 0, "of the model in TestLargeModel, such as 50000000")
	largeNodes      = flag.Int("cohort", 3, "nodes in TestLargeModel")
)

// Three rounds of FedAvg take at most 5 times the model on the coordinator, and 4 times on a node.
// Much smaller models miss that, as the programs need some memory of their own.
//
//	go test ./live -run 'TestLargeModel' -parameters 50000000 -v -timeout 1h
func TestLargeModel(t *testing.T) {
	if *largeParameters == 0 {
		t.Skip("needs -parameters N; 50 million take some minutes")
	}
	for _, c := range []struct {
		name, keys string
		bounded    bool
	}{
		{"plain", "publish: none", true},
		{"adaptive", "publish: none\ncompression: {codec: adaptive}", true},
		{"release", "", false},
		{"other", "publish: none\n" + *memoryJob, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.name == "other" && *memoryJob == "" {
				t.Skip("needs -job LINES")
			}
			coordinator, node := peaksOf(t, c.keys)
			if c.bounded && (coordinator > 5 || node > 4) {
				t.Error("want at most 5 times the model on the coordinator, and 4 times on a node")
			}
		})
	}
}

// peaksOf runs a job of a large mlp, and returns the peaks of resident memory over the model's size.
func peaksOf(t *testing.T, keys string) (coordinator, node float64) {
	s := newSite(t)
	s.bootstrap()
	var nodes []string
	for i := range *largeNodes {
		name := fmt.Sprint("n", i+1)
		write(t, s.path(name+".yaml"), fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: 127.0.0.1:%s\n"+
			"health: 127.0.0.1:%s\n", name, freeport.Port(t), freeport.Port(t)))
		s.enrol(name)
		s.generate(name, i, 160)
		nodes = append(nodes, name)
	}
	// The coordinator has opened its keys with 256 MiB of scrypt. Linux forgets that peak here.
	write(t, fmt.Sprintf("/proc/%d/clear_refs", s.procs["c1"].cmd.Process.Pid), "5")
	width := int(math.Sqrt(float64(*largeParameters))) - 12 // the rest is in the other layers
	s.submitText("large", fmt.Sprintf("schema: shop.yaml\nrounds: 3\nduration: 20m\ngoal: %d\n"+
		"minimum_cohort: %[1]d\narchitecture: {name: mlp, hidden: [%d, %[2]d]}\n%s\n",
		len(nodes), width, keys))
	if j := s.ended("large", time.Hour); j.State != "finished" {
		t.Fatalf("%+v", j)
	}
	for _, n := range nodes {
		if keys == "" {
			s.until(10*time.Minute, "probability", append([]string{"predict", "large", "--config",
				n + ".yaml"}, strings.Fields(session)...)...)
		}
		node = max(node, float64(s.procs[n].status(t, "VmHWM:")))
	}
	coordinator, model := float64(s.procs["c1"].status(t, "VmHWM:")), 4*float64(*largeParameters)
	t.Logf("model %.0f MB: coordinator %.0f MB, %.2f times; node %.0f MB, %.2f times", model/1e6,
		coordinator/1e6, coordinator/model, node/1e6, node/model)
	return coordinator / model, node / model
}
