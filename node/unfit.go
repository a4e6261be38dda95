package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/job/footprint"
	"choir.example/internal/pause"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// dataNeeds is what a job needs of the node's data.
type dataNeeds struct {
	job    *choirv1.JobSpec
	schema *data.Schema // of the job; nil if it needs tensors
	memory int64        // bytes that its model takes
}

// maxUnfit is the maximum number of unsuitable jobs in a poll.
const maxUnfit = 64

// rememberUnfit remembers a job whose task the node declined because of its data. Polls report the
// job until the data change. Nodes of an experiment do not use this, because the experiment decides
// who takes part.
func (n *Node) rememberUnfit(t *choirv1.Task) {
	s, err := n.trainer.parseJob(t.Job)
	if err != nil || n.deps.Lab != nil {
		return
	}
	n.unfitJobs = slices.DeleteFunc(n.unfitJobs,
		func(w dataNeeds) bool { return w.job.Name == t.Job.Name })
	n.unfitJobs = append(n.unfitJobs[max(0, len(n.unfitJobs)-maxUnfit+1):],
		dataNeeds{t.Job, s.Schema, memoryFor(t, s)})
}

// checkUnfitJobs returns the remembered jobs that the node's data or policy still do not suit,
// with the reasons. It changes nothing.
func (n *Node) checkUnfitJobs() (unmet []dataNeeds, told []*choirv1.Unfit) {
	for _, w := range n.unfitJobs {
		spent := n.trainer.checkBudget(w.job, n.trainer.today())
		if why := (*refusal.Error)(nil); errors.As(cmp.Or(spent, n.trainer.checkExamples(w)), &why) {
			unmet = append(unmet, w)
			told = append(told, &choirv1.Unfit{Job: w.job.Name, Reason: why.Public, Spent: spent != nil})
		}
	}
	return unmet, told
}

// checkExamples explains why the node cannot work for a job with its present data.
func (w *trainer) checkExamples(of dataNeeds) error {
	if err := cmp.Or(w.admit(of.job), w.checkData(of.job, of.schema),
		refusalOf(w.examples.Budget().CheckModel(of.memory, 0))); err != nil || of.schema == nil {
		return err
	}
	return guardOf(of.job).checkRows(w, of)
}

// memoryFor estimates what the model of a task takes. A statistics round already asks for what
// training will take.
func memoryFor(t *choirv1.Task, s *parsedJob) int64 {
	if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return footprint.Evaluation(s.Algorithm)
	}
	return footprint.Node(s.Algorithm, max(t.Key.GetRound(), 1))
}

// table returns the table of a schema.
func (w *trainer) table(schema *data.Schema) (*store.Store, error) {
	table, err := w.tables.For(schema)
	if errors.Is(err, store.ErrNoTable) {
		return nil, refusal.New(err.Error(), store.Shorten("it has no table "+schema.Name, refusal.MaxReason))
	} else if err != nil {
		return nil, unreadable(err)
	}
	return table, nil
}

// checkTable refuses a job unless a table has its schema, or one that has grown from it. A node
// with one table of another name says how that differs.
func (w *trainer) checkTable(job *choirv1.JobSpec, schema *data.Schema) error {
	table, err := w.table(schema)
	if err != nil {
		switch all, damage := w.tables.All(); {
		case damage != nil || len(all) > 1:
			return err
		case len(all) == 0:
			return refusal.New(fmt.Sprintf("job %s is for schema %s, but this node has no data", job.Name,
				schema.Name), "it has no data")
		default:
			table = all[0]
		}
	}
	if own := table.Schema(); !own.Covers(schema) {
		return w.otherSchema(job, own, schema)
	}
	return w.policy.allowsSchema(table, schema)
}

// otherSchema refuses a job whose schema the node's does not cover.
func (w *trainer) otherSchema(job *choirv1.JobSpec, own, want *data.Schema) error {
	how := store.SchemaDifference(own, want, "job")
	text := fmt.Sprintf("job %s is for schema %s, which this node's data do not match: %s",
		job.Name, want.Name, how)
	how = guardOf(job).tell(w, how)
	if masksOf(job).On {
		how = askTheOwner
	}
	return refusal.New(text, store.Shorten("its data are of another schema: "+how, refusal.MaxReason))
}

// Rows may arrive many times a second, and a check may read them all. So after a check that changed
// nothing the node waits recheckPause, or recheckShare times as long as the check took.
const (
	recheckPause = 250 * time.Millisecond
	recheckShare = 50
)

// untilDataChange returns a context for a poll that reports unsuitable jobs. It ends when the data
// change so that the report is no longer true; then the next poll sends a new one. The caller must
// call stop before it uses fields of the node again.
func (n *Node) untilDataChange(
	ctx context.Context, told []*choirv1.Unfit,
) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	if len(told) == 0 {
		return ctx, cancel
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for same := true; same; {
			select {
			case <-ctx.Done():
				return
			case <-n.tables.Changes():
			}
			start := time.Now()
			_, now := n.checkUnfitJobs()
			same = slices.EqualFunc(now, told, func(a, b *choirv1.Unfit) bool { return proto.Equal(a, b) })
			if same {
				_ = pause.For(ctx, max(recheckPause, recheckShare*time.Since(start))) // ctx ends the loop
			}
		}
		cancel()
	}()
	return ctx, func() {
		cancel()
		<-done
	}
}

// defaultReason is the public reason for all other errors.
const defaultReason = "it could not do its part; choir node status on its machine says why"

// maxDeclines is the maximum number of declined tasks that wait for the next poll.
const maxDeclines = 16

// declineBecause declines a task in the next poll, with a public reason for why.
func (n *Node) declineBecause(ctx context.Context, t *choirv1.Task, why error) {
	if ctx.Err() != nil {
		return // the node stops, and says so itself
	}
	d := declineFor(t.Key, why)
	if _, unfit := errors.AsType[*refusal.Error](why); unfit {
		n.rememberUnfit(t)
	} else if errors.Is(why, model.ErrDiverged) && guardOf(t.Job) == (plain{}) &&
		!masksOf(t.Job).On { // the update itself would have told more
		d.Reason = "its training diverged"
	}
	n.decline(d)
}

// declineFor returns a decline with a public reason for why.
func declineFor(key *choirv1.RoundKey, why error) *choirv1.Decline {
	d := &choirv1.Decline{Key: key, Reason: defaultReason}
	if unfit, ok := errors.AsType[*refusal.Error](why); ok {
		d.Reason = unfit.Public
	} else if masks, ok := errors.AsType[*masking.Refusal](why); ok {
		d.Reason = store.Shorten(masks.Error(), refusal.MaxReason)
		if fault, ok := errors.AsType[*secagg.Fault](why); ok {
			d.BadBox = uint32(fault.Member) + 1
		}
	} else if used, ok := errors.AsType[*masking.UsedError](why); ok {
		d.Reason, d.Used = used.Error(), true
	} else if errors.Is(why, masking.ErrDamaged) {
		d.Reason = masking.ErrDamaged.Error()
	} else if store.IsDiskFull(why) {
		d.Reason = "its disk is full"
	}
	return d
}

// decline sends a decline with the next poll.
func (n *Node) decline(d *choirv1.Decline) {
	n.declined = append(n.declined[max(0, len(n.declined)-maxDeclines+1):], d)
}
