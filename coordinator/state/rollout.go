package state

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Nodes only take newer versions. So taking a release back means to release an earlier model again,
// under the next version.
//
// A release may go to a share of the nodes first: a canary. The other nodes keep the release before
// until the canary is promoted, or replaced by a newer release.

// Canary says which nodes get a release. The zero value stands for all nodes.
type Canary struct {
	Percent uint32 // share of the nodes that get it
	After   uint64 // release that the other nodes keep
	Last    Digest // highest ticket of the nodes that get it
}

// maxCanaryPercent is the largest share of the nodes in a canary, in percent.
const maxCanaryPercent = 99

// minCanaryNodes is the smallest number of nodes in a canary, if the fleet has more. What one node
// says about its predictions is not shown to anybody.
const minCanaryNodes = 2

// IsCanary reports whether only some nodes get the release.
func (r Release) IsCanary() bool { return r.Canary != (Canary{}) }

// Gets reports whether the release is for a node.
func (r Release) Gets(node string) bool {
	if !r.IsCanary() {
		return true
	}
	ticket := canaryTicket(r.Model, r.Canary.After, node)
	return bytes.Compare(ticket[:], r.Canary.Last[:]) <= 0
}

// canaryTicket is a node's ticket in the draw of a canary. Canaries that follow the same release
// have the same tickets. So a job that releases one canary after the other gives them to the same
// nodes, and never to all.
func canaryTicket(model string, after uint64, node string) Digest {
	var w canon.Writer
	w.String("choir/canary/v1")
	w.String(model)
	w.Uint(after)
	w.String(node)
	return sha256.Sum256(w.Buf)
}

// drawCanary draws the nodes that get the next release of a model first. If there is no release yet
// that they could keep instead, all nodes get it.
func (s *State) drawCanary(model, job string, percent uint32) Canary {
	before, ok := s.newest(model, func(r Release) bool { return !r.IsCanary() })
	if percent == 0 || !ok {
		return Canary{}
	}
	var tickets []Digest
	for _, name := range s.canaryCandidates(model, job) {
		tickets = append(tickets, canaryTicket(model, before.Version, name))
	}
	slices.SortStableFunc(tickets, func(a, b Digest) int { return bytes.Compare(a[:], b[:]) })
	c := Canary{Percent: percent, After: before.Version}
	share := max(minCanaryNodes, (len(tickets)*int(percent)+99)/100)
	if len(tickets) > 0 {
		c.Last = tickets[max(1, min(share, len(tickets)-1))-1]
	}
	return c
}

// canaryCandidates returns the nodes that a canary is drawn from: those that took part in its job.
// A pushed model's job may have none, so the jobs of earlier releases add theirs, newest first,
// until there are enough. Failing that, it returns all nodes. It leaves out revoked ones.
func (s *State) canaryCandidates(model, job string) (names []string) {
	revoked := func(name string) bool { return s.Nodes[name].Revoked }
	jobs := []string{job}
	for _, r := range slices.Backward(s.Releases[model]) {
		jobs = append(jobs, r.Job)
	}
	for _, job := range slices.Compact(jobs) {
		names = append(names, slices.DeleteFunc(s.recentTrainers(job), revoked)...)
		slices.Sort(names)
		if names = slices.Compact(names); len(names) > minCanaryNodes {
			return names
		}
	}
	return slices.DeleteFunc(s.NodeNames(), revoked)
}

// recentTrainers returns the nodes whose updates counted in the job's last rounds. They have rows
// that a model of the job can be judged by.
func (s *State) recentTrainers(job string) (names []string) {
	j := s.Jobs[job]
	if j == nil {
		return nil
	}
	of := map[string]bool{}
	for _, r := range j.Rounds {
		for name := range r.Accepted {
			of[name] = true
		}
	}
	return slices.Sorted(maps.Keys(of))
}

// newest returns the newest published release of a model that fits.
func (s *State) newest(model string, fits func(Release) bool) (Release, bool) {
	for _, r := range slices.Backward(s.Releases[model]) {
		if r.Withheld() == "" && fits(r) {
			return r, true
		}
	}
	return Release{}, false
}

// Newest returns the newest published release of a model.
func (s *State) Newest(model string) (Release, bool) {
	return s.newest(model, func(Release) bool { return true })
}

// rollBack releases the model of an earlier release again.
func (t *transition) rollBack(c *choirv1.RollBack) error {
	if err := checkText("by", c.By, maxText); err != nil {
		return err
	}
	if c.CanaryPercent > maxCanaryPercent {
		return fmt.Errorf("%w: canary of %d%% of the nodes, want 1%% to %d%%, or 0 for all nodes",
			ErrFormat, c.CanaryPercent, maxCanaryPercent)
	}
	old, ok := t.Release(c.Model, c.Version)
	if !ok || c.Version == 0 {
		return fmt.Errorf("model %q has no release %d", c.Model, c.Version)
	}
	if why := t.whyNoRollback(old); why != "" {
		return fmt.Errorf("roll %s back to release %d: %w: %s", c.Model, c.Version, ErrState, why)
	}
	if c.CanaryPercent > 0 && t.Ledger.Accounts[old.Job] != nil {
		return fmt.Errorf("roll %s back to release %d: %w: a canary needs evaluations by nodes, "+
			"and job %s is private", c.Model, c.Version, ErrState, old.Job)
	}
	again := old
	again.Version, again.Index, again.From, again.By = t.nextRelease(c.Model), t.index, c.Version, c.By
	again.Canary = t.drawCanary(c.Model, old.Job, c.CanaryPercent)
	return t.addRelease(again)
}

// whyNoRollback says why a release cannot be released again, empty if it can.
func (t *transition) whyNoRollback(old Release) string {
	newest, ok := t.Newest(old.Model)
	same := ok && !newest.Deleted && newest.Variants[0].Blob == old.Variants[0].Blob
	switch why := old.Withheld(); {
	case old.Recalled > 0:
		return "it was recalled"
	case t.recallOfCopy(old.Blobs()...) != nil:
		return "it has the weights of a recalled release"
	case old.Deleted:
		return "its files are deleted"
	case why != "":
		return "it was not published: " + why
	case same && newest.IsCanary():
		return fmt.Sprintf("release %d has that model and goes to some nodes first", newest.Version)
	case same && !t.mayBeSuperseded(newest):
		return fmt.Sprintf("release %d is the newest and has that model", newest.Version)
	}
	return ""
}

// mayBeSuperseded reports whether a release is older than the last restore. Nodes may then serve a
// later one that the backup lacks, and only a higher version brings them back.
func (s *State) mayBeSuperseded(r Release) bool {
	return protocol.RestoredRollbacks.In(s.Speaks()) &&
		r.Version <= audit.NumbersAfter(s.Restored.number())
}

// promoteRelease gives a canary to all nodes.
func (t *transition) promoteRelease(c *choirv1.PromoteRelease) error {
	if err := checkText("by", c.By, maxText); err != nil {
		return err
	}
	r, ok := t.Newest(c.Model)
	if !ok || r.Version != c.Version || !r.IsCanary() {
		return fmt.Errorf("promote release %d of %s: %w: it is no canary", c.Version, c.Model, ErrState)
	}
	if r.Recalled > 0 || t.recallOfCopy(r.Blobs()...) != nil {
		return fmt.Errorf("promote release %d of %s: %w: it was recalled", c.Version, c.Model, ErrState)
	}
	if r.Deleted {
		return fmt.Errorf("promote release %d of %s: %w: its files are deleted", c.Version, c.Model,
			ErrState)
	}
	if err := t.permitRelease(r); err != nil {
		return err
	}
	r.Canary = Canary{}
	t.replaceRelease(r)
	t.record(&audit.RolledOut{Model: r.Model, Version: r.Version, Percent: 100, By: c.By,
		Forced: c.Forced})
	return nil
}

// addRelease adds a release and its records to the log.
func (t *transition) addRelease(r Release) error {
	if err := t.permitRelease(r); err != nil {
		return err
	}
	t.Releases = maps.Clone(t.Releases)
	t.Releases[r.Model] = append(slices.Clone(t.Releases[r.Model]), r)
	if r.From > 0 || r.IsCanary() {
		t.record(&audit.RolledOut{Model: r.Model, Version: r.Version, Percent: r.percent(), From: r.From,
			By: r.By})
	}
	t.record(r.record())
	return nil
}

// record returns the release's record for the audit log.
func (r Release) record() *audit.Released {
	record := &audit.Released{Model: r.Model, Version: r.Version, Job: r.Job, Round: r.Round}
	for _, v := range r.Variants {
		record.Variants = append(record.Variants, audit.Variant{
			Name: v.Name, Blob: v.Blob, Bytes: v.Bytes, Published: v.Published, Reason: v.Reason,
		})
	}
	return record
}

// replaceRelease replaces a release by a changed copy.
func (t *transition) replaceRelease(r Release) {
	rs := slices.Clone(t.Releases[r.Model])
	rs[slices.IndexFunc(rs, func(o Release) bool { return o.Version == r.Version })] = r
	t.Releases = maps.Clone(t.Releases)
	t.Releases[r.Model] = rs
}

// percent is the share of the nodes that get the release.
func (r Release) percent() uint32 {
	if !r.IsCanary() {
		return 100
	}
	return r.Canary.Percent
}
