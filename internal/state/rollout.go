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

// Nodes install only newer versions. A rollback therefore releases an earlier model again under the
// next version number.
//
// A release may first go to only some of the nodes, as a canary. The other nodes keep the previous
// release until the canary is promoted or replaced by a newer release.

// Canary determines which nodes receive a release. The zero value means all nodes.
type Canary struct {
	Percent uint32 // percentage of the nodes that receive the release
	// After is the version of the previous release. Nodes that do not receive the canary keep
	// serving it.
	After uint64
	// Last is the highest node hash that is selected for the canary. Nodes with a higher hash do
	// not receive the release. See canaryTicket.
	Last Digest
}

// maxCanaryPercent is the maximum percentage of the nodes that can receive a canary.
const maxCanaryPercent = 99

// minCanaryNodes is the minimum number of nodes that receive a canary. A canary on one node would
// be useless, because results from a single node are never shown. The minimum does not apply if it
// would leave no node on the previous release.
const minCanaryNodes = 2

// IsCanary reports whether only some nodes receive the release.
func (r Release) IsCanary() bool { return r.Canary != (Canary{}) }

// Gets reports whether a node receives the release.
func (r Release) Gets(node string) bool {
	if !r.IsCanary() {
		return true
	}
	ticket := canaryTicket(r.Model, r.Canary.After, node)
	return bytes.Compare(ticket[:], r.Canary.Last[:]) <= 0
}

// canaryTicket returns a pseudo-random hash for a node. The nodes with the lowest hashes receive a
// canary.
//
// `after` is the last version that was rolled out to all nodes. The hash depends on that version
// and not on the canary's own. Consecutive canaries therefore go to the same nodes, and cannot
// gradually spread to all nodes.
func canaryTicket(model string, after uint64, node string) Digest {
	var w canon.Writer
	w.String("choir/canary/v1")
	w.String(model)
	w.Uint(after)
	w.String(node)
	return sha256.Sum256(w.Buf)
}

// drawCanary selects the nodes that receive the next release of a model first. If there is no
// earlier release for the other nodes to keep, all nodes receive it.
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

// canaryCandidates returns the nodes from which the recipients of a canary are selected. Revoked
// nodes are always excluded. It adds nodes in this order, and stops as soon as it has enough:
//
//   - the nodes that recently trained in the release's job (none if the model was uploaded)
//   - the nodes that trained the model's earlier releases, newest release first
//   - all other nodes, or all devices if there are only devices
func (s *State) canaryCandidates(model, job string) (names []string) {
	revoked := func(name string) bool { return s.Member(name).Revoked }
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
	if names = slices.DeleteFunc(s.NodeNames(), revoked); len(names) > 0 {
		return names
	}
	return s.deviceNames(func(Node) bool { return true })
}

// recentTrainers returns the nodes whose updates were accepted in the job's recent rounds. These
// nodes have rows on which the job's model can be evaluated.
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

// newest returns the newest published release of a model for which `fits` returns true.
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

// rollBack publishes the model of an earlier release again, under a new version.
func (t *transition) rollBack(c *choirv1.RollBack) error {
	if err := checkText("by", c.By, maxText); err != nil {
		return err
	}
	if c.CanaryPercent > maxCanaryPercent {
		return fmt.Errorf("%w: the canary is %d%% of the nodes; expected 1%% to %d%%, or 0 for all nodes",
			ErrFormat, c.CanaryPercent, maxCanaryPercent)
	}
	old, ok := t.Release(c.Model, c.Version)
	if !ok || c.Version == 0 {
		return fmt.Errorf("model %q has no release %d", c.Model, c.Version)
	}
	if c.Held {
		return t.releaseHeld(old, c)
	}
	if why := t.whyNoRollback(old); why != "" {
		return fmt.Errorf("roll %s back to release %d: %w: %s", c.Model, c.Version, ErrState, why)
	}
	old.Forced = false
	return t.publishAgain(old, c)
}

// publishAgain adds a copy of an earlier release under the next version.
func (t *transition) publishAgain(old Release, c *choirv1.RollBack) error {
	if c.CanaryPercent > 0 && t.Ledger.Accounts[old.Job] != nil {
		return fmt.Errorf("publish release %d of %s again: %w: a canary requires nodes to report "+
			"evaluations, but job %s is differentially private", c.Version, c.Model, ErrState, old.Job)
	}
	again := old
	again.Version, again.Index, again.From, again.By = t.nextRelease(c.Model), t.index, c.Version, c.By
	again.Canary = t.drawCanary(c.Model, old.Job, c.CanaryPercent)
	return t.addRelease(again)
}

// whyNoRollback explains why a rollback to the given release is not possible. It returns "" if the
// rollback is possible.
func (t *transition) whyNoRollback(old Release) string {
	newest, ok := t.Newest(old.Model)
	same := ok && !newest.Deleted && newest.Variants[0].Blob == old.Variants[0].Blob
	switch why := old.Withheld(); {
	case old.Recalled > 0:
		return "that release was recalled"
	case t.recallOfCopy(old.Blobs()...) != nil:
		return "that release has the same weights as a recalled release"
	case old.Deleted:
		return "the files of that release were deleted"
	case why != "":
		return "that release was not published: " + why
	case same && newest.IsCanary():
		return fmt.Sprintf("release %d, the current canary, already has the same model", newest.Version)
	case same && !t.mayBeSuperseded(newest):
		return fmt.Sprintf("the newest release, %d, already has the same model", newest.Version)
	}
	return ""
}

// mayBeSuperseded reports whether r was made before the last restore from backup. The restore may
// have lost a newer release that nodes still serve. A rollback to r is then useful even if r seems
// to be the newest release, because the rollback gets a higher version than the lost one.
func (s *State) mayBeSuperseded(r Release) bool {
	return protocol.RestoredRollbacks.In(s.Speaks()) &&
		r.Version <= audit.NumbersAfter(s.Restored.number())
}

// promoteRelease rolls a canary out to all nodes.
func (t *transition) promoteRelease(c *choirv1.PromoteRelease) error {
	if err := checkText("by", c.By, maxText); err != nil {
		return err
	}
	r, ok := t.Newest(c.Model)
	if !ok || r.Version != c.Version || !r.IsCanary() {
		return fmt.Errorf("promote release %d of %s: %w: it is not the current canary",
			c.Version, c.Model, ErrState)
	}
	if r.Recalled > 0 || t.recallOfCopy(r.Blobs()...) != nil {
		return fmt.Errorf("promote release %d of %s: %w: it was recalled", c.Version, c.Model, ErrState)
	}
	if r.Deleted {
		return fmt.Errorf("promote release %d of %s: %w: its files were deleted", c.Version, c.Model,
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

// addRelease adds a release to the state and its records to the audit log.
func (t *transition) addRelease(r Release) error {
	if err := t.permitRelease(r); err != nil {
		return err
	}
	t.Releases = maps.Clone(t.Releases)
	t.Releases[r.Model] = append(slices.Clone(t.Releases[r.Model]), r)
	if r.From > 0 || r.IsCanary() {
		t.record(&audit.RolledOut{Model: r.Model, Version: r.Version, Percent: r.percent(), From: r.From,
			By: r.By, Forced: r.Forced})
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

// replaceRelease replaces the stored release that has the same model and version as r.
func (t *transition) replaceRelease(r Release) {
	rs := slices.Clone(t.Releases[r.Model])
	rs[slices.IndexFunc(rs, func(o Release) bool { return o.Version == r.Version })] = r
	t.Releases = maps.Clone(t.Releases)
	t.Releases[r.Model] = rs
}

// percent returns the percentage of the nodes that receive the release.
func (r Release) percent() uint32 {
	if !r.IsCanary() {
		return 100
	}
	return r.Canary.Percent
}
