package upcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// shop holds one shop's settings and its node. If this node fails or leaves the federation, the
// other shops' nodes keep running.
type shop struct {
	shopsfile.Shop
	config localnode.File
	deps   node.Deps
	ready  bool // the node is enrolled and can be opened
	// failure is why the node did not start or has stopped. It is nil if the node has not failed.
	failure error

	mu   sync.Mutex // guards node
	node *node.Node // nil unless the node is running
}

// status returns the status of the shop's node, or nil if the node is not running.
func (s *shop) status() *node.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.node == nil {
		return nil
	}
	// Ignore the error, which affects only parts of the status that the callers do not use.
	status, _ := s.node.Status()
	return status
}

func (s *shop) isRunning() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node != nil
}

func (s *shop) setNode(n *node.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node = n
}

// runningShops returns the shops whose nodes are running.
func (d *deployment) runningShops() []*shop {
	return slices.DeleteFunc(slices.Clone(d.shops), func(s *shop) bool { return !s.isRunning() })
}

// checkAnyRunning returns an error if no local node is running. The exception is a federation that
// has been opened to other machines, whose nodes may still need the coordinator.
func (d *deployment) checkAnyRunning() error {
	if len(d.runningShops()) > 0 || d.state.Opened {
		return nil
	}
	return usererr.WithHint(errors.New("no node is running"), "follow the hints above")
}

const retryHint = "fix the problem; while choir up runs, it retries the node every minute"

// warnShopNotStarted prints why a shop's node was not started.
func (d *deployment) warnShopNotStarted(s *shop, err error) {
	if d.noteMoved(s) {
		return
	}
	switch {
	case localnode.IsBusy(err):
		d.printf("%s; it starts when that command has finished", waitingNote(s.Name))
		return
	case hintOf(err) != "":
	case isRetried(err):
		err = usererr.WithHint(err, retryHint+"; or "+d.removalHint(s))
	default:
		err = usererr.WithHint(err, "fix the problem and restart choir up, or "+d.removalHint(s))
	}
	d.warn(fmt.Errorf("node %s was not started: %w", s.Name, err))
}

// noteMoved reports whether a shop has moved to another machine, and prints a note if so.
func (d *deployment) noteMoved(s *shop) bool {
	m, _ := node.ReadMove(s.config.Dir) // opening the node reports an unreadable record
	if m.IsOutgoing() {
		d.printf("%s; import its new rows there", departure(s.config))
	}
	if m.KeepsRows() {
		d.printf("if %s has not taken over and you have no move file, run choir node move --node %s "+
			"again", m.To, s.Name)
		d.printf("the old rows stay here until you run choir node move --node %s --finish CODE, with "+
			"the code that choir join prints", s.Name)
	}
	return m.IsOutgoing()
}

// removalHint returns instructions for removing a shop from shops.yaml.
func (d *deployment) removalHint(s *shop) string {
	text := fmt.Sprintf("remove %s from %s", s.Name, d.folder.Path(shopsfile.Name))
	if s.Rows != nil {
		text += ", and add the shop's values (under its \"rows\" key) to the ignore list in that file"
	}
	return text
}

// lostNodeError adds recovery instructions to the error for a node whose directory or keys are
// missing.
func (d *deployment) lostNodeError(s *shop, err error) error {
	err = usererr.WithKind(err, errPermanent)
	return usererr.WithHint(err, fmt.Sprintf("restore %s from a copy and restart choir up. If you "+
		"have no copy: (1) rename the shop in %s, because node names cannot be reused; (2) restart "+
		"choir up; (3) run choir cluster revoke %s. The new node starts with only the shop's file and "+
		"has no record of earlier erasures. To restore a backup, see docs/how-to/up.md#recover-lost-data-or-keys",
		s.config.Dir, d.folder.Path(shopsfile.Name),
		s.Name))
}

// checkNotLeft returns an error if the shop's node has left the federation or has moved.
func (d *deployment) checkNotLeft(s *shop) error {
	if m, _ := node.ReadMove(s.config.Dir); m.IsOutgoing() {
		return m.Err()
	}
	left, err := node.HasLeft(s.config.Dir)
	if left == nil {
		return err
	}
	hint := d.removalHint(s)
	if !left.Finished {
		keep := ""
		if left.KeepRows {
			keep = " --keep-rows"
		}
		hint = fmt.Sprintf("finish leaving with choir node leave --node %s --yes%s; then %s", s.Name,
			keep, hint)
	}
	return usererr.WithHint(errors.New("the node has left the federation"), hint)
}

// warnAboutRevoked warns about running nodes that the federation has revoked.
func (d *deployment) warnAboutRevoked(ctx context.Context) {
	// There is no connection, because no coordinator responded during start-up. That has already
	// been reported.
	if d.operator == nil {
		return
	}
	nodes, err := d.operator.Nodes(ctx)
	if err != nil {
		d.warn(fmt.Errorf("check for revoked nodes: %w", err))
	}
	revoked := map[string]bool{}
	for _, n := range nodes {
		revoked[n.Name] = n.Revoked
	}
	for _, s := range d.runningShops() {
		if revoked[s.Name] {
			err := fmt.Errorf("node %s is revoked, so it no longer trains or receives new releases", s.Name)
			d.warn(usererr.WithHint(err, d.removalHint(s)+"; or rename the shop in that file, and move "+
				"its rows as described in docs/how-to/up.md#recover-lost-data-or-keys"))
		}
	}
}
