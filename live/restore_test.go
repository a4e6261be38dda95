//go:build linux

package live_test

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
)

// served returns the version of a model that a node serves, or 0 if it serves none.
func (s *site) served(node, model string) uint64 {
	s.t.Helper()
	status := decode[struct {
		Models []struct {
			Name    string
			Version uint64
		}
	}](s.t, s.choir("node", "status", "--config", node+".yaml", "-o", "json"))
	for _, m := range status.Models {
		if m.Name == model {
			return m.Version
		}
	}
	return 0
}

// serves waits until a node serves at least the given version of a model.
func (s *site) serves(node, model string, version uint64) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, fmt.Sprintf("%s serves version %d of %s", node, version, model),
		func() error {
			if got := s.served(node, model); got < version {
				return fmt.Errorf("it serves version %d", got)
			}
			return nil
		})
}

// The key that decrypts the drill's backup, and its recipient. They are used only in tests.
const (
	backupKey = "AGE-SECRET-KEY-1XWD2PC5C6Y0JUCPRU00TTQHGAUVZRUCN4ZDCD5SAQV9H26232YZS7C4NRD"
	backupFor = "age1kj9gxnphrlhsu6epw5e8tuqgnrqtatnep4z89eqpkp0puszm2cdstm8t0f"
)

// drill returns the commands of a section of docs/how-to/backup.md.
func drill(t *testing.T, section string) (commands [][]string) {
	t.Helper()
	_, text, _ := strings.Cut(read(t, "../docs/how-to/backup.md"), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	for _, m := range block.FindAllStringSubmatch(text, -1) {
		for line := range strings.Lines(m[1]) {
			line, _, _ = strings.Cut(strings.ReplaceAll(line, "age1…", backupFor), " #")
			words := strings.Fields(line)
			commands = append(commands, words[1:]) // without the leading "choir"
		}
	}
	return commands
}

// All coordinators are lost a few rounds and one release after the backup. After the commands in
// docs/how-to/backup.md, running nodes continue by themselves.
func TestAllCoordinatorsAreLost(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	commands := drill(t, "Losing all coordinators")
	if len(commands) != 3 {
		t.Fatalf("the drill has the commands %q, want backup, restore, start", commands)
	}
	backup, restore, start := commands[0], append(commands[1], "--passphrase-file", "pass"),
		commands[2]
	s := federation(t)
	write(t, s.path("backup.key"), backupKey+"\n")
	s.submit("first", small(1))
	s.ended("first", tier.Timeout)
	s.submit("long", small(500))
	eventually(t, tier.Timeout, "the job trains", func() error { return s.reached("long", 2) })

	s.choir(backup...)
	kept, err := s.job("long")
	if err != nil {
		t.Fatal(err)
	}
	s.submit("lost", small(1)) // nodes serve a release that is not in the backup
	s.ended("lost", tier.Timeout)
	s.serves("n1", "purchase", 2)
	eventually(t, tier.Timeout, "rounds follow the backup",
		func() error { return s.reached("long", kept.Round+3) })

	for _, c := range coordinators {
		s.procs[c].kill()
		if err := os.RemoveAll(s.path(c)); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	s.choir(restore...)
	s.start("c1", start...)
	eventually(t, tier.Timeout, "the next round closes", func() error {
		j, err := s.job("long")
		if err == nil && !slices.ContainsFunc(j.Rounds,
			func(r round) bool { return r.Attempt > 1_000_000 && r.State == "closed" }) {
			err = errors.New("none has closed since the restore")
		}
		return err
	})
	t.Logf("the next round had closed %v after the restore began",
		time.Since(began).Round(time.Millisecond))

	s.choir("job", "stop", "long")
	s.choir("model", "rollback", "purchase", "--to", "1") // the newest release in the backup
	for _, n := range []string{"n1", "n2", "n3"} {
		s.serves(n, "purchase", 1_000_001)
	}
	s.submit("next", small(1))
	s.ended("next", tier.Timeout)
	for _, n := range []string{"n1", "n2", "n3"} {
		s.serves(n, "purchase", 1_000_002)
	}
	s.nothingWaits("long")
	s.choir("audit", "export", "after.bundle")
	s.choir("audit", "verify", "after.bundle", "--root", s.root())
	s.receipts("after.bundle")
}

// receipts compares the nodes' receipts with the log of a restored federation. Updates that were
// counted before the backup must be in the log, and only updates between the backup and the restore
// may be missing.
func (s *site) receipts(bundle string) {
	s.t.Helper()
	// counted is keyed by update. last holds each job's last round before the restore.
	counted, last := map[string]bool{}, map[string]uint64{}
	for _, r := range records(s.t, s.path(bundle)) {
		if b, ok := r.(*audit.BatchAccepted); ok {
			for _, u := range b.Accepted {
				counted[hex.EncodeToString(u.Update[:])] = true
			}
			if b.Attempt < 1_000_000 {
				last[b.Job] = b.Round
			}
		}
	}
	kept, lost := 0, 0
	for _, n := range []string{"n1", "n2", "n3"} {
		for _, u := range s.sent(n) {
			switch {
			case u.Outcome != "counted":
			case counted[u.Update]:
				kept++
			case u.Attempt < 1_000_000 && (last[u.Job] == 0 || u.Round >= last[u.Job]):
				lost++
			default:
				s.t.Errorf("%s has a receipt that does not hold: %+v", n, u)
			}
		}
	}
	s.t.Logf("%d receipts hold, %d were lost in the restore", kept, lost)
	if kept == 0 || lost == 0 {
		s.t.Error("want some of both")
	}
}

// reached reports whether a job has trained this many rounds.
func (s *site) reached(job string, round uint64) error {
	j, err := s.job(job)
	switch {
	case err != nil:
		return err
	case j.State == "failed":
		return fmt.Errorf("%w: %s", errEnded, j.Reason)
	case j.Round < round:
		return errors.New(fmt.Sprint("round ", j.Round))
	}
	return nil
}

// The only survivor of three coordinators can produce a backup of its whole log, even after a
// restart.
func TestSurvivorIsBackedUp(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := federation(t)
	write(t, s.path("backup.key"), backupKey+"\n")
	s.procs["c3"].kill() // so that c1 is in every majority
	s.submit("first", small(1))
	s.ended("first", tier.Timeout)
	s.procs["c2"].kill()
	s.procs["c1"].kill()
	s.again("c1")
	backup := []string{"cluster", "backup", "--recipient", backupFor, "last.backup"}
	eventually(t, tier.Timeout, "the refusal names the flag", func() error {
		if _, said, code := s.try(backup...); code != 1 || !strings.Contains(said, "add --unconfirmed") {
			return errors.New(said)
		}
		return nil
	})
	_, said, code := s.try(append(backup, "--unconfirmed")...)
	if code != 0 || !strings.Contains(said, "may be out of date") {
		t.Fatalf("exit %d: %s", code, said)
	}
	s.choir("cluster", "verify-backup", "last.backup", "--identity", "backup.key")
	s.procs["c1"].kill()
	if err := os.RemoveAll(s.path("c1")); err != nil {
		t.Fatal(err)
	}
	s.choir("cluster", "restore", "last.backup", "--identity", "backup.key", "--config", "c1.yaml",
		"--root-key", "root.key", "--passphrase-file", "pass")
	s.again("c1")
	s.ready("c1")
	s.choir("model", "pull", "purchase", "--version", "1")
}
