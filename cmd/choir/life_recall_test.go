package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
)

const ruleRecalled = "no node that has been in contact serves or keeps a recalled release"

// recall recalls a random release, as the operator or the officer.
func (l *life) recall() bool {
	version := l.someVersion()
	if _, ok := l.try("model recall m --version %d --reason why --yes %s", version,
		pick(l, "", "--context ./olga")); !ok {
		return false
	}
	l.listReleases()
	if !l.release(version).Recalled {
		l.failf(rulePrinted, "release %d is not recalled", version)
	}
	return true
}

// checkRecalled checks that a shop has no file of a recalled release.
func (l *life) checkRecalled(s *lifeShop) {
	for _, r := range l.releases {
		for _, v := range r.Variants {
			if r.Recalled && (l.serving(s).Digest == v.Digest || l.hasFile(s.name, v.Digest)) {
				l.failf(ruleRecalled, "%s has release %d", s.name, r.Version)
			}
		}
	}
}

// hasFile reports whether a daemon's directory contains a blob, either under its digest or as a
// saved release.
func (l *life) hasFile(dir, digest string) (has bool) {
	_ = filepath.WalkDir(l.path(dir), func(path string, _ fs.DirEntry, _ error) error {
		has = has || strings.Contains(path, digest[2:])
		if strings.HasSuffix(path, ".choir") {
			file, _ := os.ReadFile(path)
			has = has || len(file) > 40 && fmt.Sprintf("%x", file[8:40]) == digest
		}
		return nil
	})
	return has
}

// recallStory runs a test in a federation of four shops, and verifies the audit log at the end.
func recallStory(t *testing.T, story func(*life)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, 0)
		defer l.end()
		if fault := faultOf(func() { l.found(); story(l); l.checkLog() }); fault != nil {
			t.Errorf("%s: %s\n%s", fault.rule, fault.text, strings.Join(l.story, "\n"))
		}
	})
}

// trainJob submits a job and waits until it is idle.
func (l *life) trainJob(name string, seed int, keys string) {
	l.writeJobFile("name: %s\nmodel: m\nschema: schema-0.yaml\nseed: %d\nstudent_rows: 64\n"+
		"student_epochs: 1\n%s\n%s\n", name, seed, l.kind.good[0], keys)
	l.choir("job submit ./job.yaml")
	l.jobs[name] = lifeJob{recurs: strings.Contains(keys, "every")}
	l.settle()
}

// recalled runs choir model recall and summarises its output.
func (l *life) recalled(version uint64, flags string) string {
	var r struct {
		Serves      uint64
		Outstanding []struct {
			Name    string
			Revoked bool
		}
		Descendants []struct {
			Version       uint64
			ParentVersion uint64 `json:"parent_version"`
			Recalled      bool
		}
	}
	l.must(json.Unmarshal([]byte(l.choir("model recall m --version %d --reason why --yes -o json %s",
		version, flags)), &r))
	var descendants []string
	for _, d := range r.Descendants {
		descendants = append(descendants, fmt.Sprintf("%d<%d %v", d.Version, d.ParentVersion, d.Recalled))
	}
	return fmt.Sprintf("serves %d, outstanding %v, descendants %v", r.Serves, r.Outstanding, descendants)
}

func (l *life) expect(got, want string) {
	if !strings.Contains(got, want) {
		l.failf(rulePrinted, "got %q, want %q", got, want)
	}
}

func (l *life) refuses(line, want string) {
	out, messages, ok := l.command(line)
	if ok {
		l.failf(ruleRecalled, "choir %s succeeded", line)
	}
	l.expect(out+messages, want)
}

// allServe checks which release the running shops serve.
func (l *life) allServe(version uint64) {
	for _, s := range l.running() {
		if got := l.serving(s).Version; got != version {
			l.failf(ruleServes, "%s serves release %d, want %d", s.name, got, version)
		}
	}
}

func TestRecallReachesEveryNode(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		l.trainJob("first", 1, "")
		l.trainJob("second", 2, "")
		l.trainJob("child", 3, "start: m")
		l.choir("model rollback m --to 2")
		l.choir("model pull m --version 2 --variant float32 --to ./two")
		l.settle()
		off, two := l.shops[0], l.release(2).digest()
		l.switchOff(off)
		if !l.hasFile(off.name, two) || !l.hasFile("c1", two) {
			l.failf(ruleWorks, "the search finds no file of release 2")
		}

		l.expect(l.recalled(2, "--context ./olga"),
			"serves 5, outstanding [{n1 false}], descendants [3<2 false 4<2 true]")
		l.allServe(5)
		l.expect(l.choir("model show m --version 4"), "3 of 4 nodes confirmed; outstanding: n1")
		l.switchOn(off)
		time.Sleep(10 * time.Second)
		l.allServe(5)
		l.settle()
		if l.hasFile("c1", two) {
			l.failf(ruleRecalled, "the coordinator has release 2")
		}
		l.expect(l.recalled(2, ""), "outstanding []")

		l.refuses("model rollback m --to 2", "that release was recalled")
		l.refuses("model rollback m --to 4", "that release was recalled")
		l.refuses("model pull m --version 2 --to ./again", "was recalled")
		l.refuses("job model second --to ./again", "olga recalled release 2 of m")
		l.refuses("job continue second --rounds 1", "olga recalled release 2 of m")
		l.refuses("model push ./two --plain", "olga recalled release 2 of m")
		l.refuses("model push ./two --name other --plain", "olga recalled release 2 of m")
		l.writeJobFile("name: j\nmodel: m\nschema: schema-0.yaml\nstart: m@2\n%s\n", l.kind.good[0])
		l.refuses("job submit ./job.yaml", "release 2 of m was recalled")

		// Predictions fail if there is no earlier release to fall back to. A revoked node also
		// receives the recall.
		l.expect(l.recalled(3, ""), "serves 5")
		l.choir("cluster revoke n2 --yes")
		time.Sleep(5 * time.Minute)
		l.expect(l.recalled(1, ""), "serves 0, outstanding [{n2 true}], descendants [5<1 true]")
		l.expect(l.post(off, "infer", map[string]any{}, nil), "release 1 was recalled")
		time.Sleep(2 * time.Hour)
		l.allServe(0)
		l.expect(l.recalled(1, ""), "outstanding []")
	})
}

// If a restore loses a recall, nodes still keep it, even after enrolling with a new token, and
// report it to the operator.
func TestRestoreUndoesNoRecall(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		l.trainJob("first", 1, "")
		l.trainJob("second", 2, "")
		l.backUp()
		l.trainJob("third", 3, "")
		late := l.shops[0]
		l.switchOff(late)
		l.expect(l.recalled(2, ""), "serves 3")
		l.expect(l.recalled(3, ""), "serves 4")
		l.expect(l.recalled(1, ""), "serves 0")
		l.restore()
		l.switchOff(l.shops[1])
		l.shops[1].knows = ""
		l.switchOn(l.shops[1])
		time.Sleep(5 * time.Minute)
		l.allServe(0)
		l.expect(l.choir("model show m"), "the recall of release 2 was lost")
		l.expect(l.recalled(2, ""), "serves 1000001")
		time.Sleep(time.Minute)
		l.allServe(0)
		l.expect(l.choir("cluster nodes"), "the recall of release 3 was lost")
		l.refuses("model recall m --version 3 --reason why --yes", "--lost")
		l.refuses("model recall m --version 1000002 --reason why --yes --lost",
			"that release was not lost in a restore")
		l.expect(l.recalled(3, "--lost"), "outstanding [{n1 false}]")
		l.recalled(1, "")
		l.switchOn(late)
		time.Sleep(5 * time.Minute)
		l.allServe(0)
		l.trainJob("fourth", 4, "")
		l.allServe(1000002)
	})
}

// A recall ends a canary, and any job that trains from the recalled model. A recurring job
// continues from the replacement release. A release of a halted job is never used as a replacement.
func TestRecallAndJobs(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		l.trainJob("first", 1, "")
		l.trainJob("canary", 2, "canary: 50%")
		l.expect(l.recalled(2, ""), "serves 3")
		l.refuses("model promote m --force", "not the current canary")
		l.allServe(3)

		l.trainJob("second", 4, "start: m")
		l.trainJob("daily", 5, "every: 10m")
		var off []*lifeShop
		for _, s := range l.running() {
			l.switchOff(s)
			off = append(off, s)
		}
		l.writeJobFile("name: on\nmodel: m\nschema: schema-0.yaml\nstart: m@4\n%s\n",
			l.kind.good[0])
		l.choir("job submit ./job.yaml")
		time.Sleep(time.Second)
		for _, r := range slices.Backward(l.releases[3:]) {
			l.recalled(r.Version, "--wait 0s")
		}
		l.listJobs()
		l.expect(l.states["on"].State+l.states["on"].Reason, "failedops recalled release 4 of m")
		for _, s := range off {
			l.switchOn(s)
		}
		time.Sleep(15 * time.Minute)
		l.settle()
		if j := l.states["daily"]; j.State != "resting" || strings.Contains(j.Reason, "on hold") {
			l.failf(ruleWorks, "the recurring job: %+v", j)
		}

		l.choir("job halt first --context ./olga")
		l.choir("job stop daily")
		l.trainJob("last", 6, "")
		for l.last(lifeRelease.isLive).Job != "first" {
			l.recalled(l.last(lifeRelease.isLive).Version, "")
			l.listReleases()
		}
		l.allServe(0)
	})
}

// The nodes outside a canary cannot keep a recalled release, and the operator must learn that.
func TestACanaryAfterARecallRaisesAnAlert(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		l.trainJob("first", 1, "")
		l.expect(l.recalled(1, ""), "serves 0")
		l.listReleases()
		l.submitAs("daily", 0, l.kind.good[0]+"\nevery: 24h\ncanary: 50%")
		l.settle()
		const problem = "the other nodes have no release"
		status, _, _ := l.command("status -o json")
		l.expect(status, problem+", because release 1 was recalled")
		l.expect(l.states["daily"].Reason, problem)
		l.expect(l.choir("model show m"), "the others have no release")
		l.refuses("model promote m", problem)
		l.refuses("model promote m", "hint: add --force")
		l.choir("model promote m --force")
		l.settle()
		l.allServe(2)
	})
}

// A recall reaches nodes that were off or revoked, even if the root is rotated before they return.
// After the rotation, a user needs a certificate from the new root to order a recall.
func TestRecallAndRotation(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	for name, flags := range map[string]string{"kept": "", "retired": "--retire-old"} {
		t.Run(name, func(t *testing.T) {
			recallStory(t, func(l *life) { l.recallAndRotate(flags) })
		})
	}
}

func (l *life) recallAndRotate(flags string) {
	l.trainJob("first", 1, "")
	l.trainJob("second", 2, "")
	off, two := l.shops[:3], l.release(2).digest()
	for _, s := range off {
		l.switchOff(s)
	}
	l.choir("cluster revoke n3 --yes")
	l.expect(l.recalled(2, "--context ./olga"), "outstanding [{n1 false} {n2 false} {n3 true}]")
	l.choir("cluster rotate-root --new-root-key ./root-2.key --yes %s %s", lifeRoot, flags)
	time.Sleep(10 * time.Second)
	off[1].knows = "" // the shop returns with a token from the new root
	for _, s := range off {
		l.switchOn(s)
	}
	time.Sleep(10 * time.Minute)
	l.expect(l.recalled(2, ""), "serves 3, outstanding []")
	for _, s := range l.shops {
		if l.hasFile(s.name, two) || l.serving(s).Digest == two {
			l.failf(ruleRecalled, "%s has release 2", s.name)
		}
	}

	l.refuses("model recall m --version 1 --reason why --yes --context ./olga", "choir credential create")
	l.choir("credential create officer --request ./olga.csr --out ./olga.crt --root-key ./root-2.key " +
		"--passphrase-file ./pass")
	l.choir("credential install ./olga.crt --context ./olga --from ./ops")
	l.expect(l.recalled(1, "--context ./olga"), "serves 0, outstanding [{n3 true}]")
	time.Sleep(2 * time.Hour)
	l.allServe(0)
}
