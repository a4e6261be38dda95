package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// publicReason tells coordinators why a release was not taken.
func publicReason(err error) string {
	if why, ok := errors.AsType[*refusal.Error](err); ok {
		return why.Public
	}
	if store.IsDiskFull(err) {
		return "its disk is full"
	}
	return "it cannot install the release; its log says why"
}

// releaseTrouble explains why the node cannot take releases, nil if it can. That one release does not
// suit the node is no such trouble, nor is a single failure.
func (n *Node) releaseTrouble() *refusal.Error {
	if why := n.member.Trouble(); why != nil {
		return why
	}
	all, _ := n.offers.list()
	for _, one := range all {
		if one.failures > 1 && !transport.IsFinal(one.err) {
			return refusal.New(fmt.Sprintf("release %d of %s: %v", one.Version, one.Model, one.err),
				publicReason(one.err))
		}
	}
	return nil
}

// report returns what operators see of the node.
func (n *Node) report() *choirv1.NodeReport {
	r := &choirv1.NodeReport{Version: n.deps.Version, Predicts: n.server != nil}
	if why := n.releaseTrouble(); why != nil {
		r.Trouble = why.Public
	}
	if n.witness.Fork() != "" {
		r.Trouble = "it has seen a fork of the audit log"
	}
	if n.server == nil {
		return r
	}
	all, verified := n.offers.list()
	offered := map[string]*offer{}
	for name := range n.server.Versions() {
		offered[name] = nil
	}
	for _, o := range n.orders.Recalls() {
		if len(n.lostRecalls(o.Model)) > 0 {
			offered[o.Model] = nil
		}
	}
	for _, one := range all {
		if n.cfg.serves(one.Model) {
			offered[one.Model] = &one
		}
	}
	r.OnlyModels = n.cfg.models()
	for _, name := range slices.Sorted(maps.Keys(offered)) {
		r.Models = append(r.Models, n.modelReport(name, offered[name], verified[name]))
	}
	return r
}

// modelReport says which release of a model the node serves, and why not a newer one. That it kept an
// older release says something about its rows. So where these are protected, it names the release
// that it verified.
func (n *Node) modelReport(name string, newer *offer, verified uint64) *choirv1.ModelReport {
	m := &choirv1.ModelReport{Model: name, VerifiedOnly: n.trainer.hidesRows(),
		Recalled: n.lostRecalls(name)}
	_, m.Version = n.server.Model(name)
	if worse := n.worths.of(name).Refused; worse != nil {
		m.Offered, m.Reason, verified = worse.Release, worseReason, max(verified, worse.Release)
	}
	if newer != nil {
		m.Offered, m.Reason = newer.Version, ""
		if newer.err != nil {
			m.Reason = publicReason(newer.err)
		}
	}
	if m.VerifiedOnly {
		m.Version = max(m.Version, verified)
	}
	if m.Offered <= m.Version {
		m.Offered, m.Reason = 0, ""
	}
	return m
}
