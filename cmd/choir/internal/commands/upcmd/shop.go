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

// shop is a shop with its node. A shop that fails or leaves never stops the others.
type shop struct {
	shopsfile.Shop
	config  localnode.File
	deps    node.Deps
	ready   bool         // its node is enrolled, and can be opened
	initial nodeContents // what its node had before this start

	mu   sync.Mutex // guards node
	node *node.Node // nil unless it runs
}

// status returns nil unless the shop's node runs.
func (s *shop) status() *node.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.node == nil {
		return nil
	}
	status, _ := s.node.Status() // an error is about other fields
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

// runningShops returns the shops whose nodes run.
func (d *deployment) runningShops() []*shop {
	return slices.DeleteFunc(slices.Clone(d.shops), func(s *shop) bool { return !s.isRunning() })
}

// checkAnyRunning returns an error if no node runs here, and no other machine needs the
// coordinator.
func (d *deployment) checkAnyRunning() error {
	if len(d.runningShops()) > 0 || d.state.Opened {
		return nil
	}
	return usererr.WithHint(errors.New("no shop's node runs"), "follow the hints above")
}

// warnShopNotStarted says why a shop's node is not started.
func (d *deployment) warnShopNotStarted(s *shop, err error) {
	if hintOf(err) == "" {
		err = usererr.WithHint(err, fmt.Sprintf("fix that and restart choir up, or %s", d.removalHint(s)))
	}
	d.warn(fmt.Errorf("node %s is not started: %w", s.Name, err))
}

// removalHint says how to take a shop out of the folder.
func (d *deployment) removalHint(s *shop) string {
	text := fmt.Sprintf("remove %s from %s", s.Name, d.folder.Path(shopsfile.Name))
	if s.Rows != nil {
		text += ", and list its values there under ignore"
	}
	return text
}

// lostNodeError is the error for a node whose directory or keys are gone.
func (d *deployment) lostNodeError(s *shop, err error) error {
	return usererr.WithHint(err, fmt.Sprintf("replace %s with a copy of it, and restart choir up. "+
		"Without a copy, rename the shop in %s, because names are not reused; restart choir up, and "+
		"run choir cluster revoke %s. The new node has only the shop's file, and knows no erasures; "+
		"docs/how-to/recover-up.md restores a backup", s.config.Dir, d.folder.Path(shopsfile.Name),
		s.Name))
}

// checkNotLeft returns an error if the shop's node has left the federation.
func (d *deployment) checkNotLeft(s *shop) error {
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
		hint = fmt.Sprintf("finish that with choir node leave --node %s --yes%s; then %s", s.Name,
			keep, hint)
	}
	return usererr.WithHint(errors.New("it has left the federation"), hint)
}

// warnAboutRevoked names the running nodes that the federation has revoked.
func (d *deployment) warnAboutRevoked(ctx context.Context) {
	if d.operator == nil { // the start has said why
		return
	}
	nodes, err := d.operator.Nodes(ctx)
	if err != nil {
		d.warn(fmt.Errorf("look for revoked nodes: %w", err))
	}
	revoked := map[string]bool{}
	for _, n := range nodes {
		revoked[n.Name] = n.Revoked
	}
	for _, s := range d.runningShops() {
		if revoked[s.Name] {
			err := fmt.Errorf("node %s is revoked: it neither trains nor gets new releases", s.Name)
			d.warn(usererr.WithHint(err, d.removalHint(s)+"; or give it a new name there, and move its rows "+
				"as docs/how-to/recover-up.md says"))
		}
	}
}
