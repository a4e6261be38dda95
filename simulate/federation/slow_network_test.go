package federation

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// A model of this width takes about modelBytes bytes.
const (
	wide       = 400
	modelBytes = 4 * wide * (wide + 5)
)

// Each seed generates random connections, with at least 32 kbit/s, round trips of up to 1.5 s,
// disconnections and outages. A job without a round duration must include every shop in every
// round, and all shops must serve its release. A masked job runs afterwards.
func TestFleetsOnPoorLines(t *testing.T) {
	tier.Costly.Require(t)
	for i := range tier.Size(3) {
		seed := 1 + testseed.Of(t) + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withShops(t, seed, 1+2*int(seed%2), 5, func(s *shops) {
				for _, name := range s.Nodes() {
					up := 32 << s.rng.IntN(7)
					shape := slowline.Shape{Up: up, Down: up << s.rng.IntN(4),
						RoundTrip: 1500 * time.Millisecond >> s.rng.IntN(6)}
					s.lines[name].Set(shape)
					s.t.Logf("%s: %+v", name, shape)
					if s.rng.IntN(2) == 0 {
						every, outage := 25+s.rng.IntN(60), s.rng.IntN(2)*s.rng.IntN(10)
						s.cutEvery(name, time.Duration(every)*time.Second, time.Duration(outage)*time.Second)
						s.t.Logf("  cut every %d s for %d s", every, outage)
					}
				}
				s.submit("job", 50+s.rng.IntN(150), func(spec *choirv1.JobSpec) {
					spec.Rounds, spec.MinimumCohort = 2, 5
				})
				s.finish("job", 5)
				for _, name := range s.Nodes() {
					s.serves(name, 1, 5*time.Minute)
				}
				s.submitMasked("masked", 2, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
					a.Architecture.Hidden, spec.MinimumCohort = []int{100, 50 + s.rng.IntN(150)}, 5
				})
				s.finishIn("masked", "5/5 t4")
			})
		})
	}
}

// Disconnections cost little time and few bytes, in both directions. The round could close without
// the slow node, but waits for it.
func TestTransfersResumeAfterCuts(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 3, 3, func(s *shops) {
		s.lines[far].Set(slowline.Shape{Up: 256, Down: 256, RoundTrip: 300 * time.Millisecond})
		s.cutEvery(far, 25*time.Second, 0)
		began := time.Now()
		s.submit("job", 2*wide, noRelease)
		s.finish("job", 3)
		took, got, up, down := time.Since(began), s.lines[far].Traffic(), s.sent(far), 4*modelBytes
		own := slowline.TransferTime(up+down, 256)
		s.t.Logf("%v for %v; %+v for %d and %d", took, own, got, up, down)
		if took > own*13/10 || got.Up > up*13/10 || got.Down > down*13/10 || got.Connections < 4 {
			s.t.Error("want at most 1.3 times the line's own time and bytes, over several cuts")
		}
	})
}

// A node that is stopped or killed during each transfer stays in its round, and resumes the
// transfer where it left off.
func TestTransfersResumeAfterRestarts(t *testing.T) {
	tier.Costly.Require(t)
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprint("killed ", killed), func(t *testing.T) {
			withShops(t, 1, 3, 3, func(s *shops) {
				line := s.lines[far]
				line.Set(slowline.Shape{Up: 256, Down: 256, RoundTrip: 100 * time.Millisecond})
				s.submit("job", wide, noRelease)
				s.until("a download", time.Minute, func() bool { return line.Traffic().Down > modelBytes*2/3 })
				s.restart(far, killed, 15*time.Second)
				s.until("an upload", time.Minute, func() bool { return line.Traffic().Up > modelBytes/3 })
				s.restart(far, killed, 15*time.Second)
				s.finish("job", 3)
				if got := line.Traffic(); got.Up > s.sent(far)*13/10 || got.Down > modelBytes*13/10 {
					s.t.Errorf("%+v for %d and %d bytes", got, s.sent(far), modelBytes)
				}
				time.Sleep(5 * time.Second)
				for _, pattern := range []string{far + "/transfers/*/*", "c?/spool/*"} {
					if left, _ := filepath.Glob(filepath.Join(s.cfg.Dir, pattern)); len(left) > 0 {
						s.t.Errorf("left on disk: %v", left)
					}
				}
			})
		})
	}
}

// A node keeps its connection at 64 kbit/s with 1.5 s round trips, whether the connection is slow
// from the start or slows down later.
func TestSlowLineKeepsItsConnection(t *testing.T) {
	tier.Long.Require(t)
	for _, coordinators := range []int{1, 3} {
		t.Run(fmt.Sprint(coordinators), func(t *testing.T) {
			withShops(t, 1, coordinators, 3, func(s *shops) {
				shape := slowline.Shape{Up: 64, Down: 64, RoundTrip: 1500 * time.Millisecond}
				s.lines[far].Set(shape)
				want := 0
				if coordinators > 1 {
					time.AfterFunc(time.Second, func() { s.lines[far].Set(shape) }) // while the node is stopped
					s.restart(far, true, 5*time.Second)
					time.Sleep(15 * time.Second)
					want = 1
				}
				s.submit("job", 128, func(spec *choirv1.JobSpec) { spec.Rounds = 3 })
				s.finish("job", 3)
				s.serves(far, 1, time.Minute)
				if got := s.lines[far].Traffic().Connections; got != want {
					s.t.Errorf("%d new connections, want %d", got, want)
				}
			})
		})
	}
}

// While a node works on a task, operators can see its progress, and the node still applies a
// rollback. It stops working when its round is over.
func TestNodeListensWhileItWorks(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		for i, name := range []string{"first", "second"} {
			s.submit(name, 4+i, nil)
			s.finish(name, 3)
		}
		s.serves(far, 2, time.Minute)
		s.lines[far].Set(slowline.Shape{Up: 32})
		s.submit("large", wide, func(spec *choirv1.JobSpec) {
			spec.Publish, spec.DurationMs = jobspec.PublishNone, 45_000
		})
		time.Sleep(15 * time.Second)
		job, err := s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: "large"})
		s.must(err)
		if job.SlowNodes != 1 || job.Slow[0].Node != far || job.Slow[0].Progress.Done < 30_000 ||
			job.Slow[0].Progress.Stage != choirv1.Stage_STAGE_UPLOADING {
			s.t.Errorf("slow are %v", job.Slow)
		}
		_, err = s.Rollouts().RollBack(s.t.Context(), &choirv1.RollBackRequest{Model: "visits", Version: 1})
		s.must(err)
		s.serves(far, 3, 25*time.Second)
		if !strings.Contains(s.status(far).Doing, "bytes uploaded") {
			s.t.Errorf("it does %q", s.status(far).Doing)
		}
		s.finish("large", 2)
		s.until("it stops", 10*time.Second, func() bool { return s.status(far).Doing == "" })
		if got := s.lines[far].Traffic().Up; got > s.sent(far)*2/3 {
			s.t.Errorf("it sent %d of %d bytes", got, s.sent(far))
		}
	})
}

// A round does not wait long for a node whose transfer has stalled.
func TestRoundGivesUpAStalledNode(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.lines[far].Set(slowline.Shape{Up: 32})
		s.submit("job", wide, noRelease)
		time.Sleep(time.Minute)
		s.lines[far].Cut(3 * time.Minute)
		cut := time.Now()
		s.finish("job", 2)
		if time.Since(cut) < 55*time.Second || time.Since(cut) > 65*time.Second {
			s.t.Errorf("it waited %v, want a minute", time.Since(cut))
		}
	})
}

func TestBandwidthIsCapped(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		s.nodes[far].config.Bandwidth = "200kbit/s"
		s.restart(far, false, 0)
		time.Sleep(time.Second)
		s.lines[far].Set(slowline.Shape{})
		began := time.Now()
		s.submit("job", wide, noRelease)
		s.finish("job", 2)
		took, own := time.Since(began), slowline.TransferTime(modelBytes+s.sent(far), 200)
		if took < own || took > own*12/10 || s.lines[far].Traffic().Connections > 0 {
			s.t.Errorf("it took %v, want a little more than %v; %+v", took, own, s.lines[far].Traffic())
		}
	})
}

// An idle node transfers at most 3 MB a day, even if it cannot load a release. Such a node reports
// the reason to the coordinators, and loads the release when it can.
func TestIdleNodesAreQuiet(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		inTheWay := filepath.Join(s.cfg.Dir, far, fmt.Sprintf("release-%x.choir.new", "visits"))
		s.must(os.MkdirAll(filepath.Join(inTheWay, "file"), 0o700))
		s.submit("job", wide, nil)
		s.finish("job", 2)
		time.Sleep(time.Minute)
		for _, line := range s.lines {
			line.Set(slowline.Shape{})
		}
		time.Sleep(time.Hour)
		for name, line := range s.lines {
			day := 24 * (line.Traffic().Up + line.Traffic().Down)
			s.t.Logf("%s: %d bytes a day", name, day)
			if day > 3e6 {
				s.t.Fail()
			}
		}
		list, err := s.Operator().ListNodes(s.t.Context(), &choirv1.ListNodesRequest{})
		s.must(err)
		if bad, good := list.Nodes[0].Report, list.Nodes[1].Report; bad.Trouble == "" ||
			bad.Models[0].Offered != 1 || good.Trouble != "" || good.Models[0].Version != 1 {
			s.t.Errorf("the centre sees %v and %v", bad, good)
		}
		s.must(os.RemoveAll(inTheWay))
		s.serves(far, 1, time.Hour)
	})
}

// An upload resumes at the same coordinator after a router has silently dropped the connection.
func TestUploadResumesAfterASilentCut(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 3, 3, func(s *shops) {
		line := s.lines[far]
		line.Set(slowline.Shape{Up: 64, RoundTrip: 100 * time.Millisecond})
		s.submit("job", wide, noRelease)
		s.until("an upload", time.Minute, func() bool { return line.Traffic().Up > modelBytes/3 })
		line.Blackhole()
		s.finish("job", 3)
		if line.Traffic().Up > s.sent(far)*13/10 {
			s.t.Errorf("%+v for %d bytes", line.Traffic(), s.sent(far))
		}
	})
}

// A slow node stays in its round no matter which coordinator dies.
func TestSlowNodeOutlivesItsCoordinator(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 3, 3, func(s *shops) {
		s.lines[far].Set(slowline.Shape{Up: 64, RoundTrip: time.Second})
		for _, name := range s.Coordinators() {
			s.submit(name, wide, noRelease)
			time.Sleep(45 * time.Second)
			s.Kill(name)
			s.finish(name, 3)
			s.must(s.Restart(name))
			time.Sleep(10 * time.Second)
		}
	})
}

// A node still serves new releases if they are published faster than it can download them. A
// rollback does not wait for the current download.
func TestReleasesOvertakeADownload(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		// outside its training hours, so it only serves
		s.nodes[far].config.Hours = fmt.Sprintf("%d-%d", (time.Now().Hour()+5)%24, (time.Now().Hour()+6)%24)
		s.restart(far, false, time.Second)
		s.lines[far].Set(slowline.Shape{Down: 64})
		for i, width := range []int{4, wide, wide + 1, wide + 2, wide + 3} {
			s.submit(fmt.Sprint("job", i), width, nil)
			time.Sleep(25 * time.Second)
		}
		s.serves(far, 2, 0)
		_, err := s.Rollouts().RollBack(s.t.Context(), &choirv1.RollBackRequest{Model: "visits", Version: 1})
		s.must(err)
		s.serves(far, 6, 50*time.Second)
	})
}
