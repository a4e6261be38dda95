package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"choir.example/internal/rpc"
	"choir.example/node/internal/leaving"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// goodbyeTimeout is how long a stopping node waits for one coordinator. It tries two.
const goodbyeTimeout = 250 * time.Millisecond

// stopped is the reason for declining a task that was under way when the node stopped. Its update
// may be in the spool. If the attempt still runs when the node starts again, the node sends it.
const stopped = "it was stopped"

// sayGoodbye tells a coordinator that the node stops, so that no round waits for it, unless it has a
// slow transfer to resume. A node of an experiment does not: when the experiment continues, the node
// works as if it had never stopped.
func (n *Node) sayGoodbye(ctx context.Context, finished []*choirv1.RoundKey) {
	if n.deps.Lab != nil {
		return
	}
	req := n.request(finished)
	req.WaitMs, req.Leaving, req.Working = 0, true, n.paused
	req.Resting = true // for older coordinators, which do not know Leaving
	n.client.goodbye(context.WithoutCancel(ctx), req)
}

// goodbye polls one last time. It tries the last polled coordinator, which would miss the node, and
// then the next one.
func (c *client) goodbye(ctx context.Context, req *choirv1.PollRequest) {
	addresses := c.addressesInOrder()
	if i := slices.Index(addresses, c.polled); i > 0 {
		addresses = slices.Insert(slices.Delete(addresses, i, i+1), 0, c.polled)
	}
	for _, address := range addresses[:min(2, len(addresses))] {
		err := c.lastPoll(ctx, address, req)
		if err == nil {
			return
		}
		c.log.Debug("goodbye to a coordinator failed", "address", address, "error", err)
	}
}

func (c *client) lastPoll(ctx context.Context, address string, req *choirv1.PollRequest) error {
	ctx, cancel := context.WithTimeout(ctx, goodbyeTimeout)
	defer cancel()
	l, err := c.to(address)
	if err == nil {
		_, err = l.Poll(ctx, req)
	}
	return err
}

// Leaving says how a node leaves its federation.
type Leaving struct {
	KeepRows bool `json:"keep_rows"` // with their keys and their privacy ledger
	Force    bool `json:"force"`     // leave even if the coordinators do not prove that they know
}

// Left says that a node has left its federation.
type Left = leaving.Note

// Leave withdraws the node for good, whether it runs or not. Run then returns, and the node does
// not start again. Close it and call FinishLeaving. After an error, Leave may be repeated.
func (n *Node) Leave(ctx context.Context, how Leaving) error {
	if err := n.budget.keeper.MayKeep(); how.KeepRows && err != nil {
		return err
	}
	quit := n.quit.Load()
	if quit == nil { // the coordinators may have changed since it ran
		n.search(ctx, n.client.addressesInOrder())
	}
	receipt, err := n.withdraw(ctx)
	if err != nil && (!how.Force || ctx.Err() != nil) {
		return fmt.Errorf("no coordinator gave a receipt, so nothing was destroyed; try again, or "+
			"leave without one by --force: %w", err)
	}
	if how.KeepRows {
		if err := n.erasures.Finish(ctx); err != nil {
			return fmt.Errorf("finish the ordered erasures: %w", err)
		}
		if err := n.budget.keeper.Keep(); err != nil {
			return err
		}
	}
	if err := (&Left{Node: n.id.name, KeepRows: how.KeepRows, Receipt: receipt}).Write(
		n.cfg.Dir); err != nil {
		return err
	}
	n.deps.Log.Warn("the node has left its federation")
	if quit != nil {
		(*quit)()
	}
	return nil
}

// withdraw tells one coordinator after the other, and returns the first receipt that holds. It
// shows no certificate, because that is refused once the withdrawal is in the log.
func (n *Node) withdraw(ctx context.Context) (receipt []byte, failed error) {
	w := &audit.Withdrawn{Cluster: n.id.root.Subject.CommonName, Node: n.id.name,
		TimeMS: n.deps.Now().UnixMilli()}
	w.Sign(n.id.key)
	for _, address := range n.client.addressesInOrder() {
		proof, err := n.client.withdrawAt(ctx, address, w)
		if err == nil {
			receipt, err = n.id.receiptOf(proof, n.deps.Now())
		}
		if err == nil {
			return receipt, nil
		}
		failed = errors.Join(failed, fmt.Errorf("%s: %w", address, err))
	}
	return nil, failed
}

func (c *client) withdrawAt(ctx context.Context, address string, w *audit.Withdrawn) ([]byte, error) {
	conn, err := rpc.Dial(address, dialWithin(c.patience(inquiryDial), c.dial), c.tls(nil))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, c.patience(inquiryTimeout))
	defer cancel()
	reply, err := choirv1.NewWithdrawalsClient(conn).Withdraw(ctx,
		&choirv1.WithdrawRequest{Record: audit.Encode(w)})
	return reply.GetProof(), err
}

// receiptOf returns a receipt if a majority of the node's roster has signed for its withdrawal.
func (id *identity) receiptOf(proof []byte, now time.Time) ([]byte, error) {
	p, err := audit.DecodeProof(proof)
	if err != nil {
		return nil, err
	}
	roster, _ := id.roster.latest() // an empty one verifies nothing
	r := audit.WithdrawalReceipt{Root: id.trusted().Raw, Coordinators: roster.Coordinators, Proof: p,
		TimeMS: now.UnixMilli()}
	w, err := r.Verify(seal.Fingerprint(r.Root))
	if err == nil {
		err = w.Check(roster.Cluster, id.public())
	}
	if err != nil {
		return nil, fmt.Errorf("its proof is wrong: %w", clockError(err, now))
	}
	return r.Encode(), nil
}

// HasLeft returns nil unless Leave has succeeded in a directory.
func HasLeft(dir string) (*Left, error) { return leaving.Read(dir) }

// FinishLeaving destroys the identity and models of a node that has left, and its rows and keys
// unless it keeps them. It waits until the node is closed, and may be repeated.
func FinishLeaving(ctx context.Context, dir string) (*Left, error) {
	return leaving.Finish(ctx, dir)
}

// takeLeave handles POST /v1/leave.
func (n *Node) takeLeave(r *http.Request) (any, error) {
	var how Leaving
	if _, _, err := ordered(r, &how); err != nil {
		return nil, err
	}
	return struct{}{}, n.Leave(r.Context(), how)
}

// Leave is Node.Leave for a running node.
func (c *Controller) Leave(ctx context.Context, how Leaving) error {
	body, err := order(how, http.NoBody)
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, "/v1/leave", body, &struct{}{})
}
