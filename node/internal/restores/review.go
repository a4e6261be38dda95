package restores

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"choir.example/internal/present/overview"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/orders"
	"choir.example/node/internal/tableoffers"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Reviewer compares a restore with what the coordinators know. It sends nothing about rows.
type Reviewer struct {
	*Tracker
	Orders  *orders.Follower
	Claim   budget.ClaimFunc
	Changes func(context.Context) ([]tableoffers.Change, error)
	// TrainerData is true if a trainer may hold rows, which a backup's receipts do not cover.
	TrainerData bool
}

// Review updates and returns the report, which is nil if there is no restore to settle. It keeps
// earlier results unless the coordinators reply within the given time. With `confirm`, the owner
// settles the steps that the node cannot check.
func (v Reviewer) Review(
	ctx context.Context, confirm bool, within time.Duration,
) (report *Report, err error) {
	if !v.restoring.TryRLock() {
		return nil, errors.New("a restore is in progress; try again when it has finished")
	}
	defer v.restoring.RUnlock()
	now := v.read()
	if !now.Open {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	ordersDone := now.OrdersCheck == "" || v.checkOrders(ctx, &now)
	jobsChecked := v.checkJobs(ctx, &now)
	err = v.change(func(r *record) {
		r.OrdersCheck, r.Orders, r.JobsNeed = now.OrdersCheck, now.Orders, now.JobsNeed
		r.RepeatedAs = now.RepeatedAs
		r.JobsFit = jobsChecked && r.JobsNeed == nil
		if confirm {
			r.Unconfirmed, r.Lacks = nil, nil
		}
		if ordersDone && r.JobsFit && r.Steps() == nil {
			r.Open = false
		}
		report = &r.Report
	})
	return report, err
}

// checkOrders reports whether the log shows that all inherited orders are answered.
func (v Reviewer) checkOrders(ctx context.Context, r *record) bool {
	// The log passes orders on only once it has the succession.
	blocked, err := v.claimSuccession(ctx)
	if err != nil {
		return false
	}
	reply, err := v.Orders.AskInherited(ctx)
	// A lagging coordinator's empty reply must not settle orders that another one has listed.
	if err != nil || r.OrdersCheck == ordersChecked && len(reply.Predecessors) == 0 {
		return false
	}
	if v.TrainerData {
		r.Receipts = nil
	}
	r.Orders, err = v.Orders.Adopt(reply.Inherited, r.Receipts)
	r.RepeatedAs = reply.RepeatedAs
	r.Orders = slices.DeleteFunc(r.Orders, func(n uint64) bool { return r.RepeatedAs[n] > 0 })
	isOrigin := func(node string) bool { return node == cmp.Or(r.From, node) }
	unclaimed := func(h budget.Hold) bool { return isOrigin(h.Node) && h.Claim == nil }
	switch {
	case slices.ContainsFunc(reply.Predecessors, isOrigin):
		r.OrdersCheck = ordersChecked
	case r.OrdersCheck == ordersChecked:
	case blocked || slices.ContainsFunc(v.ledger.Read().Succession.Holds, unclaimed):
		r.OrdersCheck = ordersHeld
	default:
		r.OrdersCheck = ordersUnknown
	}
	return err == nil && r.OrdersCheck == ordersChecked && len(reply.Inherited) == 0
}

// claimSuccession sends the pending claims. It reports whether the coordinators know the old node
// but cannot record its succession yet, usually because that node is not revoked.
func (v Reviewer) claimSuccession(ctx context.Context) (blocked bool, err error) {
	claim := func(ctx context.Context, req *choirv1.SucceedRequest) (*choirv1.SucceedReply, error) {
		reply, err := v.Claim(ctx, req)
		blocked = blocked || status.Code(err) == codes.FailedPrecondition
		return reply, err
	}
	err = v.ledger.Settle(ctx, claim)
	return blocked, err
}

// checkJobs reports whether r.JobsNeed is up to date.
func (v Reviewer) checkJobs(ctx context.Context, r *record) bool {
	if r.JobsFit {
		return true
	}
	changes, err := v.Changes(ctx)
	if err != nil {
		return false
	}
	r.JobsNeed = nil
	for _, c := range changes {
		if !c.New && slices.Contains(r.Tables, c.Table) {
			r.JobsNeed = append(r.JobsNeed, "table "+c.Table+" lacks what job "+c.Job+" needs: "+
				cmp.Or(c.Conflict, overview.Names(c.Changes)))
		}
	}
	return true
}

// Run reviews unsettled restores until ctx is done. The first review waits, so that the command
// that made the restore gets the report.
func (v Reviewer) Run(ctx context.Context) {
	const first, longest = time.Minute, 10 * time.Minute
	for wait := time.Second; ; {
		var due <-chan time.Time
		if v.read().Open {
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
			wait = first
		case <-v.Orders.Progress():
			wait = time.Second
		case <-due:
			_, _ = v.Review(ctx, false, first) // after an error, the alert stays
			wait = min(2*wait, longest)
		}
	}
}
