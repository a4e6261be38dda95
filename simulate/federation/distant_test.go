package federation

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// distantLine needs two seconds for an update of withLargeUpdates.
var distantLine = slowline.Shape{Up: 64, RoundTrip: 1500 * time.Millisecond}

// withLargeUpdates gives a job compressed updates of 16 kB, a little more than the default
// network's.
func withLargeUpdates(a *fedavg.Settings, _ *choirv1.JobSpec) {
	a.Architecture.Hidden = []int{90, 90}
	a.Compression.Codec = fedavg.CodecAdaptive
}

// A masked round takes the distant node's upload and one round trip. In a group of three, the node
// sends its unmask reply early. In a group of four, the others unmask the sum.
func TestRoundTripsOfAMaskedRound(t *testing.T) {
	tier.Long.Require(t)
	for _, nodes := range []int{3, 4} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			var left departures
			withShops(t, 1, 3, nodes, func(s *shops) {
				// A node avoids a coordinator that was still starting. Let it return to its usual
				// one.
				time.Sleep(2 * time.Minute)
				s.lines[far].Set(distantLine)
				s.submitMasked("job", 6, withLargeUpdates)
				want := strings.ReplaceAll("1fn 2an 3an 4an 5an 6an", "n", fmt.Sprint(nodes))
				s.wantAttempts("job", want)
				round := left.of(t, "job", 5).at.Sub(left.of(t, "job", 3).at) / 2
				upload := slowline.TransferTime(s.status(far).Sent[3].Bytes, distantLine.Up)
				trips := (round - upload).Seconds() / distantLine.RoundTrip.Seconds()
				t.Logf("%v a round: %v for the upload, and %.2f round trips", round, upload, trips)
				if trips > 1.5 {
					t.Error("want one round trip")
				}
				s.until("the node learns that its update counts", time.Minute,
					func() bool { return s.outcome(far, 6) == node.OutcomeCounted })
			}, left.observe)
		})
	}
}

// A peer dies after the distant node has sent its unmask reply. The coordinators might still get
// the peer's update, so the node must not join a second sum of round 3. The job skips the round.
func TestGuardRoundWithAnEarlyReplyIsNotRetried(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.lines[far].Set(distantLine)
		peer := NodeName(2)
		replied := make(chan struct{})
		reply := sync.OnceFunc(func() { close(replied) })
		s.onStep(func(m moment) {
			switch m {
			case moment{far, "job", 3, "unmask"}:
				reply()
			case moment{peer, "job", 3, "input"}:
				<-replied
			}
		})
		stopped := s.stopAt(moment{peer, "job", 3, "input"}, true)
		s.submitMasked("job", 5, withLargeUpdates)
		<-stopped
		s.restart(peer, false, 5*time.Second)
		job := s.wantAttempts("job", "1f3 2a3 3ax 3fx 4f3 5a3")
		want := "already helped to unmask it (reported by " + far
		if !strings.Contains(describe(job), want) {
			t.Errorf("want %q:\n%s", want, describe(job))
		}
	})
}

// The distant node has saved its reply, so its restart during the upload costs no attempt.
func TestDistantNodeRestartsDuringItsUpload(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.lines[far].Set(distantLine)
		replied := make(chan struct{})
		reply := sync.OnceFunc(func() { close(replied) })
		s.onStep(func(m moment) {
			if m == (moment{far, "job", 2, "unmask"}) {
				reply()
			}
		})
		s.submitMasked("job", 2, withLargeUpdates)
		<-replied
		time.Sleep(500 * time.Millisecond)
		s.restart(far, true, 5*time.Second)
		s.wantAttempts("job", "1f3 2a3")
	})
}
