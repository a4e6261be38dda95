package main

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// submitMasked submits a job with secure aggregation, which may recur or start from a release.
func (l *life) submitMasked() bool {
	return l.submit(pick(l, "privacy: {updates: masked}", "privacy: {updates: masked, cipher: chacha20}") +
		pick(l, "", "", "\nevery: 3m", "\nstart: m"))
}

// pinPeers has a node owner require secure aggregation and pin either all other shops or all but
// one as peers.
func (l *life) pinPeers() bool {
	s := pick(l, l.shops...)
	if !s.pinned.IsZero() {
		return false
	}
	peers := ""
	for _, peer := range l.shops[l.rng.IntN(2):] {
		peers += peer.fingerprint
	}
	l.tell("   at %s:\n%s", s.name, peers)
	config, err := os.ReadFile(l.path(s.name + ".yaml"))
	l.must(err)
	l.write(s.name+".peers", "%s", peers)
	l.write(s.name+".yaml", "%spolicy: {peers: %s.peers}\n", config, s.name)
	if s.node != nil {
		s.stop()
		time.Sleep(time.Second)
		defer l.switchOn(s)
	}
	s.pinned = time.Now()
	return true
}

// requireMasks has the officer require secure aggregation. The verifier checks that rounds comply.
func (l *life) requireMasks() bool {
	l.choir("cluster policy --masks %s --context ./olga", pick(l, "required", "required", "optional"))
	return true
}

// checkMasked checks that a shop's updates were masked whenever its owner or the job required it.
func (l *life) checkMasked(s *lifeShop) {
	status, err := s.node.Status()
	l.must(err)
	if declined := fmt.Sprint(status.Declined); l.restores == 0 &&
		strings.Contains(declined, "another set of nodes") {
		l.failf(ruleWorks, "%s does not recognise its fixed set: %s", s.name, declined)
	}
	for _, sent := range status.Sent {
		if sent.Policy == "masked" && !s.moved.IsZero() && sent.Time.After(s.moved) {
			l.counts["masked updates after a move"]++
		}
		demanded := !s.pinned.IsZero() && !sent.Time.Before(s.pinned)
		if sent.Policy != "masked" && (demanded || l.jobs[sent.Job].masked) {
			l.failf(ruleMasked, "%s sent %+v", s.name, sent)
		}
	}
}
