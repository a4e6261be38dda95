package releases

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// publicReason tells coordinators why a release was not taken.
func publicReason(err error) *reasons.Reason {
	if why, ok := errors.AsType[*refusal.Error](err); ok {
		return why.Public
	}
	if store.IsDiskFull(err) {
		return reasons.New(reasons.DiskFull)
	}
	return reasons.New(reasons.InstallFailed)
}

// Err explains why the node cannot take releases, nil if it can. That one release does not
// suit the node is no such trouble, nor is a single failure.
func (f *Follower) Err() *refusal.Error {
	all, _ := f.offers.list()
	for _, one := range all {
		if one.failures > 1 && !one.repeated && !transport.IsPermanent(one.err) {
			return &refusal.Error{Public: publicReason(one.err),
				Text: fmt.Sprintf("release %d of %s: %v", one.Version, one.Model, one.err)}
		}
	}
	return nil
}

// Unserved tells the owner why offered releases are not in use. It leaves out those that the
// configuration excludes, and those of which Shortages and the comparisons tell.
func (f *Follower) Unserved() (texts []string) {
	all, _ := f.offers.list()
	for _, one := range all {
		if one.err != nil && !one.repeated && f.serves(one.Model) &&
			!errors.Is(one.err, errTooLarge) && !errors.Is(one.err, acceptance.ErrWorse) {
			texts = append(texts,
				fmt.Sprintf("does not serve release %d of %s: %v", one.Version, one.Model, one.err))
		}
	}
	slices.Sort(texts)
	return texts
}

// ModelReports tells operators which releases the node serves, sorted by model. With verifiedOnly,
// any node reports like one whose rows are protected.
func (f *Follower) ModelReports(verifiedOnly bool) (reports []*choirv1.ModelReport) {
	if f.Server == nil {
		return nil
	}
	all, verified := f.offers.list()
	offered := map[string]*offer{}
	for name := range f.Server.Versions() {
		offered[name] = nil
	}
	for _, o := range f.Recalls() {
		if len(f.lostRecalls(o.Model)) > 0 {
			offered[o.Model] = nil
		}
	}
	for _, one := range all {
		if f.serves(one.Model) {
			offered[one.Model] = &one
		}
	}
	verifiedOnly = verifiedOnly || f.Trainer.ProtectsRows()
	for _, name := range slices.Sorted(maps.Keys(offered)) {
		reports = append(reports, f.modelReport(name, offered[name], verified[name], verifiedOnly))
	}
	return reports
}

// modelReport says which release of a model the node serves, and why not a newer one. That it kept
// an older release says something about its rows. So with verifiedOnly it names the
// release that it verified, and no variant, which could tell the releases apart.
func (f *Follower) modelReport(
	name string, newer *offer, verified uint64, verifiedOnly bool,
) *choirv1.ModelReport {
	m := &choirv1.ModelReport{Model: name, VerifiedOnly: verifiedOnly, Recalled: f.lostRecalls(name)}
	_, m.Version = f.Server.Model(name)
	var why *reasons.Reason
	if worse := f.Evaluator.Refused(name); worse != nil {
		m.Offered, verified = worse.Release, max(verified, worse.Release)
		why = reasons.New(reasons.DoesWorse)
	}
	if newer != nil {
		m.Offered, why = newer.Version, nil
		if newer.err != nil {
			why = publicReason(newer.err)
		}
	}
	if m.VerifiedOnly {
		m.Version = max(m.Version, verified)
	}
	if m.Offered <= m.Version {
		m.Offered, why = 0, nil
	}
	if m.Offered == 0 && !m.VerifiedOnly {
		why = reasons.Plain(f.offers.fallback(name))
	}
	m.Reason, m.Cause = reasonpb.Encode(why)
	return m
}
