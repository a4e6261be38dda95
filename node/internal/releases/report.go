package releases

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// publicReason converts an installation error to a reason that may be sent to the coordinators.
func publicReason(err error) *reasons.Reason {
	if why, ok := errors.AsType[*refusal.Error](err); ok {
		return why.Public
	}
	if diskspace.IsFull(err) {
		return reasons.New(reasons.DiskFull)
	}
	return reasons.New(reasons.InstallFailed)
}

// Err returns the reason why the node repeatedly fails to install releases, or nil. It ignores
// single failures, and releases that the node has permanently rejected.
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

// Unserved returns messages for the node owner that explain why new releases could not be
// installed. It omits models that the configuration excludes. It also omits two cases that are
// reported elsewhere: releases that do not fit in memory (see Shortages), and releases that perform
// worse (see acceptance.Evaluator.Results).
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

// ModelReports returns one report per model, sorted by model name. Each report tells operators
// which release the node serves.
//
// The served release is concealed if verifiedOnly is true or the model's rows are protected.
// Each report then names the latest release that the node has downloaded and verified, whether or
// not the node serves it.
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
	for _, name := range slices.Sorted(maps.Keys(offered)) {
		hidden := verifiedOnly || f.Trainer.ProtectsAllRows() ||
			f.Silenced != nil && f.Silenced(name)
		reports = append(reports, f.modelReport(name, offered[name], verified[name], hidden))
	}
	return reports
}

// modelReport reports which release of a model the node serves, and why it does not serve a newer
// one.
//
// If a node keeps an older release, that reveals information about its rows. Set verifiedOnly to
// hide this. The report then names the latest release that the node has downloaded and verified,
// whether or not the node serves it. The report also omits the variant, which could identify the
// served release.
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
