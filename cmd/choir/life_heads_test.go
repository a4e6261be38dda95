package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/privacy/audit"
)

const ruleOneHistory = "the log extends each head that was kept, restores aside"

// compareHeads has the officer compare the audit log with each shop's log heads and with the
// officer's last audit bundle.
func (l *life) compareHeads() bool {
	bundle := l.exportLog()
	for _, s := range l.shops {
		if kept, err := node.ReadHeads(l.path(s.name)); errors.Is(err, os.ErrNotExist) {
			continue
		} else {
			l.must(err)
			if len(kept.Fork) > 0 {
				l.failf(ruleOneHistory, "%s has seen a fork", s.name)
			}
		}
		l.choir("node head ./head --force --config ./%s.yaml", s.name)
		l.expectHistory("head")
	}
	if _, err := os.Stat(l.path("kept.bundle")); err == nil {
		l.expectHistory("kept.bundle")
	}
	l.must(os.Rename(bundle, l.path("kept.bundle")))
	return true
}

func (l *life) expectHistory(older string) {
	if got := l.since(older); slices.ContainsFunc(got, func(verdict string) bool {
		return verdict != audit.VerdictExtends && (verdict != audit.VerdictRestored || l.restores == 0)
	}) {
		l.failf(ruleOneHistory, "since %s: %v", older, got)
	}
}

// since verifies the last exported audit bundle against an older file and returns the verdicts.
func (l *life) since(older string) (verdicts []string) {
	out, err := l.verify(l.path("bundle"), "json", l.path(older))
	var r struct{ Since []audit.Comparison }
	if json.Unmarshal([]byte(out), &r) != nil || len(r.Since) == 0 ||
		(err == nil) == slices.ContainsFunc(r.Since, func(c audit.Comparison) bool { return !c.OK() }) {
		l.failf(ruleOneHistory, "since %s: %s%v", older, out, err)
	}
	for _, c := range r.Since {
		verdicts = append(verdicts, c.Verdict)
	}
	return verdicts
}

// An operator restores an old copy of the coordinator's disk, so the audit log forks. Nodes detect
// the fork and keep serving. A restore authorised by the root resolves it.
func TestNodesNoticeADiskThatWasRolledBack(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	story := func(l *life) bool {
		l.releaseIfHeld("j0")
		n1 := l.shops[0]
		status := func() *node.Status {
			s, err := n1.node.Status()
			l.must(err)
			return s
		}
		expect := func(older, want string) {
			l.exportLog()
			if got := strings.Join(l.since(older), " "); got != want {
				l.failf(ruleOneHistory, "since %s: %s, want %s", older, got, want)
			}
		}
		tokens := func(n int) {
			l.choir("token create --count %d --out ./token%d", n, n)
			time.Sleep(12 * time.Minute)
		}
		l.backUp()
		l.stopCoordinator()
		l.must(os.CopyFS(l.path("copy"), os.DirFS(l.path("c1"))))
		l.startCoordinator(nil)
		tokens(2)
		l.compareHeads()
		before := status()

		l.stopCoordinator()
		l.must(rollBackDir(l.path("c1"), l.path("copy")))
		l.startCoordinator(nil)
		tokens(9)
		expect("kept.bundle", "fork")
		l.choir("node head ./fork.head --config ./n1.yaml")
		expect("fork.head", "fork extends")
		said := l.choir("cluster nodes -o json")
		if s := status(); s.Fork == "" || s.Resting == "" || s.HeadRecords != before.HeadRecords ||
			len(s.Models) == 0 || !strings.Contains(said, "seen a fork") {
			l.failf(ruleOneHistory, "after the fork: %+v\n%s", s, said)
		}

		l.restore()
		time.Sleep(12 * time.Minute)
		expect("kept.bundle", "restored")
		l.choir("node head ./restored.head --config ./n1.yaml")
		expect("restored.head", "restored restored extends")
		return true
	}
	var steps []lifeStep
	train := operationNamed("train")
	for i, op := range []lifeOperation{train, {"fork", 1, story}, train, operationNamed("compare heads")} {
		steps = append(steps, lifeStep{op, i})
	}
	if l := runLife(t, 1, steps); l.fault != nil || l.counts["train"] != 2 {
		t.Error(l.counts, l.fault, strings.Join(l.story, "\n"))
	}
}

// rollBackDir replaces a directory with an earlier copy, readable only by its owner.
func rollBackDir(dir, copied string) error {
	err := filepath.WalkDir(copied, func(path string, e os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			return os.Chmod(path, 0o700)
		}
		return os.Chmod(path, 0o600)
	})
	return errors.Join(err, os.RemoveAll(dir), os.Rename(copied, dir))
}
