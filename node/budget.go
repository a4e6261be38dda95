package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"choir.example/node/internal/budget"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/moving"
	"choir.example/node/internal/orders"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/restores"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Budget transfers a node's privacy ledger when the node moves to another machine. Call Retire on
// the old node and Succeed on the new one. See docs/how-to/machines.md#moving-a-node.
type Budget struct {
	succession *budget.Succession
	ledger     *budget.Ledger
	policy     policy.Rules
	restores   *restores.Tracker
	// sendClaim asks the coordinators to record a budget transfer. It is nil if the Budget came
	// from openBudget, because the node is then not running.
	sendClaim budget.ClaimFunc
}

// Standing describes how restored backups and retirement affect a node's privacy budget.
// See [choir.example/node/internal/budget.Standing].
type Standing = budget.Standing

// Hold records that rows restored from a backup are treated as having no privacy budget left. The
// old machine may have spent more budget on those rows than the backup shows.
// See [choir.example/node/internal/budget.Held].
type Hold = budget.Held

// Claim is a request to take over the privacy budget of rows that were restored from another node's
// backup. Its fields specify how to find out what the old node has already spent. An empty Claim
// makes Budget.Succeed retry earlier requests without making a new one.
type Claim struct {
	Final []byte `json:"final,omitempty"` // final ledger that Retire returned on the old node
	// If TrustLog is true, the old node's privacy spending is read from the audit log instead of
	// from its final ledger. The old node must have been revoked.
	TrustLog bool `json:"trust_log,omitempty"`
	// From is the old node's name. Set it together with TrustLog if the backup contains no privacy
	// ledger.
	From string `json:"from,omitempty"`
}

// openBudget opens the privacy ledger of a node that is not running. It attaches the ledger to the
// given tables, so that backups and restores include it. A node that is created with [New] does
// this automatically.
func openBudget(
	cfg Config, dataKey *seal.Box, tables *store.Tables, now func() time.Time,
) (*Budget, error) {
	box := dataKey.Sub("identity")
	id, err := identity.Load(cfg.Dir, box)
	if err != nil {
		return nil, err
	} else if id == nil || id.Root == nil {
		return nil, notEnrolled(cfg)
	}
	l, err := budget.OpenLedger(cfg.Dir, box)
	if err != nil {
		return nil, err
	}
	l.HoldIfLost(id.Name, id.Public(), dp.DayOf(now()), outbox.HasSentNoised(cfg.Dir))
	saved := &orders.Follower{}
	if saved.Open(cfg.Dir, box) == nil { // a backup without receipts leaves more orders to repeat
		tables.SetReceipts(saved.Receipts)
	}
	return newBudget(cfg, box, id, l, tables, now), nil
}

// Budget returns the node's privacy budget.
func (n *Node) Budget() *Budget { return n.budget }

// Retire permanently stops the node from participating in private jobs. It returns the node's
// signed final ledger, which only the node named successor can use. Later backups also include the
// final ledger.
func (b *Budget) Retire(_ context.Context, successor string) ([]byte, error) {
	if err := seal.CheckName(seal.RoleNode, successor); err != nil {
		return nil, err
	}
	return b.succession.Retire(successor)
}

// Succeed takes over the privacy budget of rows that were restored from another node's backup. It
// returns the node's resulting budget, or nil if there is nothing to report. The coordinators must
// confirm the transfer. If they do not confirm it immediately, the node keeps retrying while it
// runs.
func (b *Budget) Succeed(ctx context.Context, c Claim) (_ *Spent, err error) {
	switch {
	case c.Final != nil && c.TrustLog, c.From != "" && !c.TrustLog:
		err = errors.New("invalid claim: final cannot be combined with trust_log, and from requires " +
			"trust_log")
	case c.Final != nil:
		err = b.succession.TakeFinal(c.Final)
	case c.TrustLog:
		err = b.succession.TrustLog(c.From)
	}
	if err == nil && b.sendClaim != nil {
		ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
		defer cancel()
		// Ask the coordinators to confirm the transfer. An error can be ignored, because the
		// returned budget lists every transfer that is still unconfirmed.
		_ = b.succession.Settle(ctx, b.sendClaim)
	}
	return b.spent(), err
}

func (b *Budget) spent() *Spent {
	s, standing := b.ledger.Spent(b.policy), b.succession.Standing()
	if s == nil && standing != nil {
		s = &Spent{Delta: b.policy.DeltaOrDefault(), Policy: Policy(b.policy)}
	}
	if s != nil {
		s.Standing = standing
	}
	return s
}

// startClaims asks the coordinators to confirm this node's pending privacy budget transfers (see
// Budget.Succeed). It keeps retrying in the background until stop is called.
func (n *Node) startClaims(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.budget.succession.Run(ctx, n.sendClaim, n.deps.Log) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// serveBudget adds the handlers for CheckLedger, Retire and Succeed.
func (d *dataRoutes) serveBudget(mux *http.ServeMux) {
	handle := func(name string, f func(*Budget, *http.Request) (any, error)) {
		mux.HandleFunc("POST /v1/budget/"+name, jsonHandler(func(r *http.Request) (any, error) {
			b, err := d.budget()
			if err != nil {
				return nil, err
			}
			return f(b, r)
		}))
	}
	handle("check", func(*Budget, *http.Request) (any, error) { return struct{}{}, nil })
	handle("retire", func(b *Budget, r *http.Request) (any, error) {
		var successor string
		if err := json.NewDecoder(r.Body).Decode(&successor); err != nil {
			return nil, err
		}
		return b.Retire(r.Context(), successor)
	})
	handle("succeed", func(b *Budget, r *http.Request) (any, error) {
		var c Claim
		if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
			return nil, err
		}
		return b.Succeed(r.Context(), c)
	})
}

func callBudget[T any](ctx context.Context, c *Controller, name string, q any) (out T, err error) {
	body, err := json.Marshal(q)
	if err == nil {
		err = c.call(ctx, http.MethodPost, "/v1/budget/"+name, bytes.NewReader(body), &out)
	}
	return out, err
}

// CheckLedger returns an error if the privacy ledger cannot be opened. Backups then lack it.
func (c *Controller) CheckLedger(ctx context.Context) error {
	if c.stopped == nil {
		return nil // a node cannot run without its ledger
	}
	_, err := callBudget[struct{}](ctx, c, "check", nil)
	return err
}

// Retire calls Budget.Retire.
func (c *Controller) Retire(ctx context.Context, successor string) ([]byte, error) {
	return callBudget[[]byte](ctx, c, "retire", successor)
}

// Succeed calls Budget.Succeed.
func (c *Controller) Succeed(ctx context.Context, claim Claim) (*Spent, error) {
	return callBudget[*Spent](ctx, c, "succeed", claim)
}

func (n *Node) sendClaim(
	ctx context.Context, req *choirv1.SucceedRequest,
) (*choirv1.SucceedReply, error) {
	m, err := moving.Read(n.cfg.Dir)
	if err != nil {
		return nil, err
	}
	if m != nil {
		req.Replacement = m.Replacement // coordinators ignore it in claims for other nodes
	}
	return n.client.ClaimSuccession(ctx, req, budget.IsDefinitive)
}

func newBudget(
	cfg Config, box *seal.Box, id *identity.Identity, l *budget.Ledger, tables *store.Tables,
	now func() time.Time,
) *Budget {
	rules := cfg.rules()
	s := &budget.Succession{Node: id.Name, Cluster: id.Root.Subject.CommonName, Key: id.Key,
		Policy: rules.Protects(), Now: now, Wake: make(chan struct{}, 1), Read: l.Read, Change: l.Change}
	tables.SetLedger(s)
	return &Budget{succession: s, ledger: l, policy: rules,
		restores: restores.New(cfg.Dir, box, tables, s)}
}
