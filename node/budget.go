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
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/policy"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Budget moves a node's privacy ledger to another machine, and takes over that of an old one. See
// docs/how-to/machines.md#moving-a-node.
type Budget struct {
	succession *budget.Succession
	ledger     *budget.Ledger
	policy     policy.Rules
	sendClaim  budget.ClaimFunc // nil without a Node
}

// Standing says what restores and retirement have done to a node's budget.
type Standing = budget.Standing

// Hold says that restored rows count as spent.
type Hold = budget.Held

// Claim says how a node learns what its restored rows have spent. The zero value adds nothing.
type Claim struct {
	Final []byte `json:"final,omitempty"` // what Retire returned on the old node
	// charge what the audit log shows; the old node must be revoked
	TrustLog bool   `json:"trust_log,omitempty"`
	From     string `json:"from,omitempty"` // with TrustLog: the node of a backup without a ledger
}

// OpenBudget opens the ledger of a node that does not run, and makes the backups and restores of
// its open tables carry it. New does that by itself.
func OpenBudget(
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
	return newBudget(id, l, cfg.rules(), tables, now), nil
}

// Budget returns the node's privacy budget.
func (n *Node) Budget() *Budget { return n.budget }

// Retire ends the node's part in private jobs for ever, and returns its signed final ledger, which
// only the node of that name can use. Later backups carry it, too.
func (b *Budget) Retire(_ context.Context, successor string) ([]byte, error) {
	if err := seal.CheckName(seal.RoleNode, successor); err != nil {
		return nil, err
	}
	return b.succession.Retire(successor)
}

// Succeed makes a claim about restored rows, and returns the budget as it then stands; nil if there
// is nothing to tell. If the coordinators do not agree at once, the running node goes on asking.
func (b *Budget) Succeed(ctx context.Context, c Claim) (_ *Spent, err error) {
	switch {
	case c.Final != nil && c.TrustLog, c.From != "" && !c.TrustLog:
		err = errors.New("a claim has a final ledger, or trusts the log and may then name a node")
	case c.Final != nil:
		err = b.succession.TakeFinal(c.Final)
	case c.TrustLog:
		err = b.succession.TrustLog(c.From)
	}
	if err == nil && b.sendClaim != nil {
		ctx, cancel := context.WithTimeout(ctx, transport.CallTimeout)
		defer cancel()
		_ = b.succession.Settle(ctx, b.sendClaim) // the result shows what still waits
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

// startClaims puts claims to the coordinators until the returned function is called.
func (n *Node) startClaims(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.budget.succession.Run(ctx, n.sendClaim, n.deps.Log) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// serveBudget adds the handlers for Retire and Succeed.
func (n *Node) serveBudget(mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/budget/retire", jsonHandler(func(r *http.Request) (any, error) {
		var successor string
		if err := json.NewDecoder(r.Body).Decode(&successor); err != nil {
			return nil, err
		}
		return n.budget.Retire(r.Context(), successor)
	}))
	mux.HandleFunc("POST /v1/budget/succeed", jsonHandler(func(r *http.Request) (any, error) {
		var c Claim
		if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
			return nil, err
		}
		return n.budget.Succeed(r.Context(), c)
	}))
}

func callBudget[T any](ctx context.Context, c *Controller, name string, q any) (out T, err error) {
	body, err := json.Marshal(q)
	if err == nil {
		err = c.call(ctx, http.MethodPost, "/v1/budget/"+name, bytes.NewReader(body), &out)
	}
	return out, err
}

// Retire is Budget.Retire for a running node.
func (c *Controller) Retire(ctx context.Context, successor string) ([]byte, error) {
	return callBudget[[]byte](ctx, c, "retire", successor)
}

// Succeed is Budget.Succeed for a running node.
func (c *Controller) Succeed(ctx context.Context, claim Claim) (*Spent, error) {
	return callBudget[*Spent](ctx, c, "succeed", claim)
}

func (n *Node) sendClaim(
	ctx context.Context, req *choirv1.SucceedRequest,
) (*choirv1.SucceedReply, error) {
	return n.client.ClaimSuccession(ctx, req, budget.IsDefinitive)
}

func newBudget(
	id *identity.Identity, l *budget.Ledger, rules policy.Rules, tables *store.Tables,
	now func() time.Time,
) *Budget {
	s := &budget.Succession{Node: id.Name, Cluster: id.Root.Subject.CommonName, Key: id.Key,
		Policy: rules.Protects(), Now: now, Wake: make(chan struct{}, 1), Read: l.Read, Change: l.Change}
	tables.SetLedger(s)
	return &Budget{succession: s, ledger: l, policy: rules}
}
