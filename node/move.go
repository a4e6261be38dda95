package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"choir.example/internal/usererr"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/httptoken"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/moving"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// Move describes a node's move to another machine. A move has four steps, each of which can be
// repeated after a crash: Node.BeginMove and ExportMove on the old machine, ImportMove on the new
// one, and FinishMoveAndReport on the old one. See docs/how-to/machines.md#moving-a-node.
// Its fields are in [choir.example/node/internal/moving.Record].
type Move = moving.Record

// ReadMove returns the latest move to or from a node's directory, or nil if there was none.
func ReadMove(dir string) (*Move, error) { return moving.Read(dir) }

// moveState is the first line of an exported node. A backup follows it if HasTables is true.
type moveState struct {
	Move      Move         `json:"move"`
	Ledger    []byte       `json:"ledger"`
	Files     moving.Files `json:"files"`
	Sent      []Sent       `json:"sent"`
	HasTables bool         `json:"has_tables"`
	HTTPToken string       `json:"http_token,omitempty"`
	// Complete lists the tables whose snapshot knows every row key that the shop has ever stored.
	Complete []string `json:"complete"`
	// Delegation lets MoveKey sign the successor's key. Both are nil if Move.TrustLog is true.
	Delegation *audit.KeyReplaced `json:"delegation,omitempty"`
	MoveKey    ed25519.PrivateKey `json:"move_key,omitempty"`
}

// innerPassphrase satisfies the backup format, which is always encrypted. It protects nothing: the
// caller of ExportMove encrypts the whole stream.
const innerPassphrase = "move"

// BeginMove permanently stops the node, so that it can move to the node named m.To. It makes
// [Node.Run] return, and New fails from then on. It uses only m.To and m.Regroup.
func (n *Node) BeginMove(_ context.Context, m Move) error {
	if err := cmp.Or(n.checkMovable(m.To), moving.CheckActive(n.cfg.Dir)); err != nil {
		return err
	}
	if s := n.budget.succession.Read().Succession.Successor; s != "" && s != m.To {
		return usererr.WithHint(fmt.Errorf("the node has already transferred its ledger to %s", s),
			"add --to "+s)
	}
	var code [5]byte
	if _, err := io.ReadFull(n.deps.Rand, code[:]); err != nil {
		return err
	}
	m = Move{From: n.id.Name, To: m.To, Regroup: m.Regroup, Code: fmt.Sprintf("%x", code),
		Fingerprint: masking.Fingerprint(n.id.Public())}
	if err := moving.Write(n.cfg.Dir, m, moving.Stopped); err != nil {
		return err
	}
	n.deps.Log.Info("the node stops to move to another machine", "successor", m.To)
	if quit := n.quit.Load(); quit != nil {
		(*quit)()
	}
	return nil
}

// checkMovable rejects a damaged node, because its successor would not know what is missing.
func (n *Node) checkMovable(successor string) error {
	if successor == n.id.Name {
		return errors.New("the node needs a new name on the new machine, because names cannot be reused")
	}
	if text := n.damage(); text != "" {
		return fmt.Errorf("repair the node before you move it: %s", text)
	}
	return seal.CheckName(seal.RoleNode, successor)
}

// ExportMove waits until a node has stopped after BeginMove, and writes its final snapshot to w.
// The caller must encrypt it. If successor is not the node that the final ledger names, it will
// take the spent privacy budget from the audit log; the owner must have agreed to that.
func ExportMove(
	ctx context.Context, cfg Config, deps Deps, successor string, w io.Writer,
) (err error) {
	m, err := moving.Read(cfg.Dir)
	if !m.KeepsRows() {
		return cmp.Or(err, m.Err(), errNotMoving)
	}
	unlock, err := erasure.LockDir(ctx, cfg.Dir)
	if err != nil {
		return err
	}
	unlock()
	dataKey, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return err
	}
	n, err := openForMove(cfg, deps)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.checkMovable(successor); err != nil {
		return err
	}
	heir := cmp.Or(n.budget.succession.Read().Succession.Successor, successor)
	m.To, m.TrustLog = successor, heir != successor
	if err := moving.Write(cfg.Dir, *m, moving.Stopped); err != nil {
		return err
	}
	s := moveState{Move: *m, Sent: n.outbox.Journal.All(), HasTables: len(n.tables.List()) > 0,
		HTTPToken: httptoken.Read(cfg.Dir)}
	for _, t := range n.tables.List() {
		// A lost successor may have stored further keys.
		if table, err := n.tables.Find(t.Name); err == nil && !table.IsCatchingUp() && !m.TrustLog {
			s.Complete = append(s.Complete, t.Name)
		}
	}
	if s.Ledger, err = n.budget.Retire(ctx, heir); err != nil {
		return err
	}
	// A lost successor may have unmasked sums that these mask records lack.
	if !m.TrustLog {
		if s.MoveKey, err = seal.NewKey(deps.Rand); err != nil {
			return err
		}
		s.Delegation = &audit.KeyReplaced{Cluster: n.id.Root.Subject.CommonName, From: m.From, Node: m.To}
		s.Delegation.Delegate(n.id.Key, s.MoveKey)
	}
	if s.Files, err = moving.ReadFiles(cfg.Dir, dataKey); err != nil {
		return err
	}
	if err := json.NewEncoder(w).Encode(s); err != nil || !s.HasTables {
		return err
	}
	return n.tables.Backup(ctx, "", w, seal.Lock{Passphrase: innerPassphrase, Work: 1})
}

var errNotMoving = errors.New("the node has not started to move")

// openForMove opens a node that must not run. It opens no ports and no trainer.
func openForMove(cfg Config, deps Deps) (*Node, error) {
	deps.Listener, deps.Trainer = nil, TrainerConfig{}
	return newNode(cfg.withoutPorts(), deps)
}

// handleMove handles POST /v1/budget/move.
func (n *Node) handleMove(r *http.Request) (any, error) {
	var m Move
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return nil, err
	}
	return struct{}{}, n.BeginMove(r.Context(), m)
}

// BeginMove calls Node.BeginMove.
func (c *Controller) BeginMove(ctx context.Context, m Move) error {
	_, err := callBudget[struct{}](ctx, c, "move", m)
	return err
}
