package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// oneSlot is a simulation with one slot, in which nodes drop out of masked rounds at the input
// step.
type oneSlot struct {
	slot     Slot
	taken    bool
	computed []string // node and round of each update
}

func (s *oneSlot) Part(string, string, uint64) (int, string)   { return 1, "" }
func (s *oneSlot) Return(*Slot)                                { s.taken = false }
func (s *oneSlot) Leaves(_ string, _ uint64, step string) bool { return step == "input" }

func (s *oneSlot) Take(context.Context, string) (*Slot, error) {
	s.taken = true
	return &s.slot, nil
}

func (s *oneSlot) Computed(
	node string, round uint64, _ *fedavg.Update, err error,
) func(context.Context) (*fedavg.Update, error) {
	s.computed = append(s.computed, fmt.Sprint(node, " ", round, " ", err))
	return nil
}

// A simulated node trains on the examples of its slot. It keeps no payload on disk, and does not
// notify the coordinators when it stops.
func TestSimulatedNodeTrainsInItsSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, heard := newTestFederation(t, "test"), &fedtest.PollRecorder{}
		cred := p.Certify(seal.RoleCoordinator, "c1")
		task := p.StatisticsTask(cred, "c1")
		task.Kind, task.Job.Schema, task.Job.Publish = choirv1.RoundKind_ROUND_KIND_TRAIN, nil,
			jobspec.PublishNone
		task.Job.Examples = &choirv1.Examples{Input: []uint32{2}, Outputs: 3}
		network := fedtest.Must(jobspec.Algorithm(task.Job)).Network
		body := fedtest.Must(model.EncodeNetwork(network, network.Initial(1)))
		id := blob.ID(body)
		task.Model = id[:]
		s := heard.Service(task)
		s.OnBlob = fedtest.Chunks(uint64(len(body)), body)
		p.Serve("c1", cred, p.Root, s)

		simulation := &oneSlot{slot: Slot{X: []float32{0, 1, 1, 0, 1, 1}, Y: []float32{0, 1, 2}}}
		var weight int64
		n := p.node(t.TempDir(), func(_ *Config, d *Deps) {
			d.Simulation = simulation
			d.Observe.Sending = func(_ string, _ uint64, _ uint32, payload []byte) {
				weight = fedtest.Must(fedavg.DecodePayload(payload)).Weight
			}
		}, "c1")
		stop := started(t, n)
		time.Sleep(10 * time.Second) // the coordinator accepts no uploads
		stop()
		if weight != 3 || simulation.taken || fmt.Sprint(simulation.computed) != "[node-01 3 <nil>]" {
			t.Errorf("it sent %d examples; the simulation is %+v:\n%s", weight, simulation, p.Log)
		}
		spooled, _ := os.ReadDir(filepath.Join(n.cfg.Dir, "spool"))
		if len(spooled) > 0 || len(heard.All()) != 1 {
			t.Errorf("it has spooled %v, and polled %v", spooled, heard.All())
		}
		if n.observeStep(task.Key, stepShares) != nil || n.observeStep(task.Key, stepInput) == nil {
			t.Error("it does not drop out at the step input alone")
		}
	})
}
