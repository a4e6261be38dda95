//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"choir.example/internal/protocol"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
)

// upgrade is a federation that is upgraded from an old binary to a new one while a job trains.
type upgrade struct {
	*site
	binaries map[string]string // old and new
	runs     map[string]string // old or new, by process
	started  []*process        // every process started so far
	releases int
	start    time.Time
}

// A federation is upgraded one process at a time while it trains. A former leader is rolled back to
// the old binary for a while, and one node is never upgraded. No round is repeated, no update is
// lost, and all coordinators have the same log.
func TestMixedVersions(t *testing.T) {
	tier.Upgrade.Require(t)
	t.Parallel()
	u := newUpgrade(t)
	u.submit("long", small(10_000)) // the test stops the job at the end
	u.trains("all are old")

	u.restart(u.follower(), "new")
	u.leads("old")
	u.trains("an old coordinator leads, a new one follows")

	u.restart(u.leader(), "new")
	u.leads("new")
	u.trains("a new coordinator leads, an old one follows")

	u.restart("n1", "new") // node owners may upgrade before the coordinators
	u.restart(u.leader(), "old")
	u.leads("old")
	u.trains("the coordinator that led is old again, and an old one leads")

	for _, c := range coordinators {
		if u.runs[c] == "old" {
			u.restart(c, "new")
		}
	}
	u.restart("n2", "new")
	u.trains("all coordinators are new, n3 is old")
	// for commands; until now most used the old binary, whichever coordinator responded
	u.binary = u.binaries["new"]
	u.agreed()
	u.leavesOut("n3")
	u.trains("the newest protocol is in force")

	u.stop("long")
	u.complete()
	u.agree()
	u.sameHeads()
	u.samePredictions()
}

// newUpgrade creates a federation with the old binary, and leaves it running.
func newUpgrade(t *testing.T) *upgrade {
	t.Helper()
	old := tier.Input(t, "OLD")
	u := &upgrade{site: newSite(t), binaries: map[string]string{"old": old, "new": choir},
		runs: map[string]string{}, start: time.Now()}
	u.binary = old
	if version := u.protocol("version"); version < protocol.Floor {
		t.Fatalf("the old binary has protocol %d; compat/refused.sh tests versions before %d",
			version, protocol.Floor)
	}
	u.foundAll()
	for name, p := range u.procs {
		u.runs[name], u.started = "old", append(u.started, p)
	}
	return u
}

// restart stops a process, starts it with the old or the new binary on the same directory, and
// waits until it is ready.
func (u *upgrade) restart(name, version string) {
	u.t.Helper()
	if code := u.procs[name].stop(u.t); code != 0 {
		u.t.Errorf("%s: exit %d after SIGTERM", name, code)
	}
	u.runs[name], u.started = version, append(u.started, u.with(version).again(name))
	u.ready(name)
}

// with returns the same site with the old or the new binary for commands and daemons.
func (u *upgrade) with(version string) *site {
	s := *u.site
	s.binary = u.binaries[version]
	return &s
}

// follower returns a coordinator that is not the leader.
func (u *upgrade) follower() string {
	u.t.Helper()
	if u.leader() == coordinators[0] {
		return coordinators[1]
	}
	return coordinators[0]
}

// leads restarts the leader until the new leader runs the given version, old or new.
func (u *upgrade) leads(version string) {
	u.t.Helper()
	for range 30 { // Raft's elections cannot be seeded
		leader := u.leader()
		if u.runs[leader] == version {
			return
		}
		u.restart(leader, u.runs[leader])
	}
	u.t.Fatalf("the %s version comes not to lead: %v", version, u.runs)
}

// trains waits until the long job has closed three more rounds and another job has published a
// release. All processes must participate and agree.
func (u *upgrade) trains(when string) {
	u.t.Helper()
	before, err := u.job("long")
	if err != nil {
		u.t.Fatal(err)
	}
	u.releases++
	name := fmt.Sprintf("release-%d", u.releases)
	keys := small(1)
	keys["model"] = "purchase"
	u.submit(name, keys)
	u.ended(name, tier.Timeout)
	u.trainsMasked()
	var now job
	eventually(u.t, tier.Timeout, "rounds close while "+when, func() (err error) {
		if now, err = u.job("long"); err == nil && now.State != "running" {
			err = fmt.Errorf("%w: the job is %s: %s", errEnded, now.State, now.Reason)
		}
		if err == nil && now.Round < before.Round+3 {
			err = fmt.Errorf("round %d, it was %d", now.Round, before.Round)
		}
		return err
	})
	u.agree()
	u.t.Logf("%5.1fs, rounds %3d to %3d: %s", time.Since(u.start).Seconds(), before.Round, now.Round,
		when)
}

// trainsMasked adds a round to a masked job that was started by the old version. Masks cancel only
// if old and new processes derive the same ones.
func (u *upgrade) trainsMasked() {
	u.t.Helper()
	if u.releases == 1 {
		keys := small(1)
		keys["privacy"], keys["minimum_cohort"] = "{updates: masked}", "3"
		keys["model"], keys["duration"] = "masked", tier.Timeout.String()
		u.submit("masked", keys)
	} else {
		u.choir("job", "continue", "masked", "--rounds", "1")
	}
	j := u.ended("masked", tier.Timeout)
	// The job has a statistics round, and each step adds a training and an evaluation round.
	if want := 1 + 2*u.releases; len(j.Rounds) != want {
		u.t.Fatalf("want %d masked rounds: %+v", want, j)
	}
	for _, r := range j.Rounds {
		if r.State != "closed" || r.Accepted != 3 || r.Masking == nil {
			u.t.Errorf("want a closed round with 3 masked updates: %+v", r)
		}
	}
}

// agree checks that no process reports a version problem and that all coordinators have the same
// audit log. Call it before the next restart, because a coordinator rebuilds its state when it
// starts, which would hide a difference.
func (u *upgrade) agree() {
	u.t.Helper()
	problems := []string{"written by a newer version", "coordinators have conflicting audit logs"}
	for _, p := range u.started {
		for _, text := range problems {
			if strings.Contains(p.log.String(), text) {
				u.t.Fatalf("%s says %q", p.name, text)
			}
		}
	}
	for name, p := range u.procs {
		if !p.running() {
			u.t.Fatalf("%s has ended", name)
		}
	}
	eventually(u.t, tier.Timeout, "all coordinators sign one head", func() error {
		_, err := u.head(u.path(".config", "choir"))
		return err
	})
}

// head returns the size and root of the audit log that a coordinator exports. All coordinators sign
// this log head, and each signs only if it has the same log.
func (u *upgrade) head(context string) (string, error) {
	file := u.path("head.bundle")
	if _, errs, code := u.with("new").try("audit", "export", file, "--force", "--context",
		context); code != 0 {
		return "", errors.New(errs)
	}
	bundle, err := audit.DecodeBundle([]byte(read(u.t, file)))
	if err != nil {
		return "", err
	}
	if n := len(bundle.Head.Signatures); n != len(coordinators) {
		return "", fmt.Errorf("%d coordinators signed", n)
	}
	return fmt.Sprintf("%d records, root %x", bundle.Head.Size, bundle.Head.Root), nil
}

// agreed waits until the federation uses the newest protocol version of the new binary.
func (u *upgrade) agreed() {
	u.t.Helper()
	eventually(u.t, tier.Timeout, "the newest protocol is in force", func() error {
		newest, now := u.protocol("version"), u.protocol("cluster", "status")
		if now != newest {
			return fmt.Errorf("protocol %d is in force, the binary speaks %d", now, newest)
		}
		return nil
	})
}

// protocol returns the protocol version that a command prints.
func (s *site) protocol(command ...string) int {
	s.t.Helper()
	return decode[struct{ Protocol int }](s.t, s.choir(append(command, "-o", "json")...)).Protocol
}

// leavesOut submits a job that needs a new version on all nodes. The job waits and reports which
// node is too old.
func (u *upgrade) leavesOut(old string) {
	u.t.Helper()
	newest := u.protocol("version")
	spoken := u.with("old").protocol("version")
	if newest == spoken {
		return
	}
	keys := small(1)
	keys["protocol"], keys["minimum_cohort"], keys["model"] = fmt.Sprint(newest), "3", "for-new-nodes"
	u.submit("picky", keys)
	eventually(u.t, tier.Timeout, "the job names who is left out", func() error {
		if out := u.choir("job", "show", "picky"); !strings.Contains(out,
			fmt.Sprintf("%s is excluded: the node supports protocol version %d", old, spoken)) {
			return errors.New(out)
		}
		return nil
	})
	u.choir("job", "stop", "picky")
}

// complete checks that all rounds closed at the first attempt and that each update was counted
// once. A node's update may be missing only from rounds during its restart, with one gap per
// restart.
func (u *upgrade) complete() {
	u.t.Helper()
	got := u.exact("long")
	u.t.Logf("%d restarts, %d rounds closed, %d receipts, %d counted, %d lost, %d twice",
		len(u.started)-6, got.rounds, got.receipts, got.counted, got.lost, got.twice)
	const restarted = 2 // n1 and n2
	gaps := 0
	short := map[string]bool{} // whether a job's last round lacked an update
	for _, r := range records(u.t, u.path("run.bundle")) {
		switch r := r.(type) {
		case *audit.RoundOpened:
			got.rounds--
		case *audit.RoundClosed:
			if r.Count != 3 && !short[r.Job] {
				gaps++
				u.t.Logf("from round %d of job %s on, an update is missing", r.Round, r.Job)
			}
			short[r.Job] = r.Count != 3
			if r.Count < 2 {
				u.t.Errorf("round %d of job %s closed with %d of 3 updates", r.Round, r.Job, r.Count)
			}
		case *audit.RoundAbandoned:
			u.t.Errorf("attempt %d at round %d of job %s was abandoned: %s", r.Attempt, r.Round, r.Job,
				r.Reason)
		}
	}
	if gaps > restarted || short["long"] {
		u.t.Errorf("%d gaps for %d restarted nodes; the last one is still open: %v", gaps, restarted,
			short["long"])
	}
	if got.rounds != 0 {
		u.t.Errorf("%d attempts were opened and not closed", -got.rounds)
	}
}

// sameHeads checks that each coordinator exports the same audit log.
func (u *upgrade) sameHeads() {
	u.t.Helper()
	contexts := map[string]string{}
	for _, c := range coordinators {
		contexts[c] = u.only(c)
	}
	eventually(u.t, tier.Timeout, "all coordinators export one log", func() error {
		heads := map[string]string{}
		for _, c := range coordinators {
			head, err := u.head(contexts[c])
			if err != nil {
				return fmt.Errorf("%s: %w", c, err)
			}
			heads[c] = head
		}
		if heads["c1"] != heads["c2"] || heads["c2"] != heads["c3"] {
			return fmt.Errorf("they differ: %v", heads)
		}
		return nil
	})
}

// samePredictions checks that all nodes serve the last release and give the same predictions, up to
// rounding.
func (u *upgrade) samePredictions() {
	u.t.Helper()
	var answers []float64
	for _, n := range []string{"n1", "n2", "n3"} {
		eventually(u.t, tier.Timeout, n+" answers from the last release", func() error {
			out, errs, code := u.try(append([]string{"predict", "purchase", "--config", n + ".yaml", "-o",
				"json"}, mixedSession...)...)
			if code != 0 {
				return errors.New(errs)
			}
			got := decode[struct {
				Version string `json:"model_version"`
				Outputs []struct{ Data []float64 }
			}](u.t, out)
			if got.Version != fmt.Sprint(u.releases) {
				return fmt.Errorf("it answers from release %s, the last is %d", got.Version, u.releases)
			}
			answers = append(answers, got.Outputs[0].Data[0])
			return nil
		})
	}
	for _, a := range answers {
		if !(math.Abs(a-answers[0]) < 1e-6) {
			u.t.Errorf("the nodes predict %v", answers)
		}
	}
}

// mixedSession is the input of a prediction.
var mixedSession = strings.Fields("hour=9 device=mobile source=advert category=music favourite=false price=80 discount=false rating=2.5 usual_spend=30 visits=0 pages=2 seconds=35")
