package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/capability"
	"choir.example/internal/job/footprint"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/pause"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/inference"
	"choir.example/node/internal/compare"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/lowpriority"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A node measures models on its own validation rows: a new release before serving it, and
// afterwards a model that it trains alone. Nothing of this leaves the machine.

const (
	compareLook  = 5 * time.Second  // how often to check for a release that was not compared yet
	compareAgain = 10 * time.Minute // pause after an error
	roundLook    = 20 * time.Millisecond
)

// checkWorse refuses a release that does clearly worse here than the one in use, unless the owner
// wants it.
func (n *Node) checkWorse(m *model.Model, version uint64) error {
	var why string
	lowpriority.Run(func() { why = n.whyWorse(m) })
	if why == "" {
		return nil
	}
	if n.cfg.ServeWorse {
		n.deps.Log.Warn("serving a release that does worse here, because serve_worse is true", "model",
			m.Name, "version", version, "reason", why)
		return nil
	}
	why += "; serve_worse: true in the node's configuration serves it all the same"
	n.changeWorth(m.Name, func(w *savedWorth) { w.Refused = &RefusedRelease{version, why} })
	return transport.Final(errors.New(why))
}

// whyWorse says how much worse a model does than the one in use. It is empty if the model does not
// do clearly worse, or the node has too few rows to tell.
func (n *Node) whyWorse(m *model.Model) string {
	old, version := n.server.Model(m.Name)
	if old == nil {
		return ""
	}
	before, now, err := n.measureBoth(old, m)
	for tries := 1; errors.Is(err, store.ErrErased) && tries < erasureTries; tries++ {
		before, now, err = n.measureBoth(old, m)
	}
	if err != nil || !now.ClearlyWorse(before) { // the status names damage
		return ""
	}
	return fmt.Sprintf("its %s on this node's validation rows is %s, that of release %d in use is %s",
		now.Figure().Title, short(*now.Value()), version, short(*before.Value()))
}

// measureBoth measures two models on one snapshot of the validation rows.
func (n *Node) measureBoth(old, m *model.Model) (before, now compare.Measured, err error) {
	rows, err := n.rowsFor(m.Schema)
	if err != nil {
		return before, now, err
	}
	defer rows.Close()
	oldRows, err := rows.As(old.Schema)
	if err == nil {
		before, err = compare.Measure(old, oldRows)
	}
	if err == nil {
		now, err = compare.Measure(m, rows)
	}
	return before, now, err
}

// rowsFor returns the rows that a model of a schema takes, as many as a round uses.
func (n *Node) rowsFor(schema *data.Schema) (*examples.Reader, error) {
	table, err := n.tables.For(schema)
	if err != nil {
		return nil, err
	}
	return n.trainer.examples.Aside(table, schema)
}

// changeWorth saves what the node found out about a model.
func (n *Node) changeWorth(model string, how func(*savedWorth)) {
	if err := n.worths.change(model, how); err != nil {
		n.deps.Log.Warn("what was measured is not saved", "model", model, "error", err)
	}
}

// keepJob remembers the job that trains a model, to train one alone by it.
func (n *Node) keepJob(spec *choirv1.JobSpec) {
	if n.server == nil || !n.cfg.Alone || len(spec.Schema) == 0 || !jobspec.Publishes(spec) ||
		spec.Rounds == 0 || jobspec.Declare(spec).Check(capability.Part{Needs: capability.Native}) != nil {
		return // only others know how such a model is trained
	}
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(spec)
	if err == nil && !bytes.Equal(body, n.worths.of(spec.Model).Job) {
		n.changeWorth(spec.Model, func(w *savedWorth) { w.Job = body })
	}
}

// compare compares each new release with a model that it trains alone, until ctx ends.
func (n *Node) compare(ctx context.Context) {
	for ctx.Err() == nil {
		wait := compareLook
		for _, used := range n.server.InUse() {
			err := n.duty.untilPause(ctx, func(ctx context.Context) (err error) {
				if n.comparable(used) {
					lowpriority.Run(func() { err = n.compareAlone(ctx, used.Name) })
				}
				return err
			})
			if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrErased) &&
				!errors.Is(err, errPaused) {
				n.deps.Log.Warn("release not compared with a model trained alone", "model", used.Name,
					"version", used.Version, "error", err)
				wait = compareAgain
			}
		}
		_ = pause.For(ctx, wait) // ctx ends the loop
	}
}

// comparable reports whether a release was not compared yet and can be now.
func (n *Node) comparable(used inference.ModelInUse) bool {
	m, _ := n.server.Model(used.Name)
	if m == nil || n.worths.of(used.Name).isDone(used.Version) {
		return false
	}
	table, err := n.tables.For(m.Schema)
	if err != nil || !table.Schema().Covers(m.Schema) {
		return false
	}
	rows, err := table.Count(store.Validation)
	return err == nil && rows > 0 && n.rests() == ""
}

// compareAlone measures the release in use, and a model that the node trains on its own rows.
func (n *Node) compareAlone(ctx context.Context, name string) error {
	m, version := n.server.Model(name)
	rows, err := n.rowsFor(m.Schema)
	if err != nil {
		return err
	}
	others, err := compare.Measure(m, rows)
	rows.Close()
	if err != nil {
		return err
	}
	n.changeWorth(name, func(w *savedWorth) {
		w.Figure, w.Release, w.Others = others.Figure().Title, version, others.Value()
	})
	if n.worths.of(name).Job != nil {
		err = n.trainAlone(ctx, name)
	}
	if ctx.Err() == nil && !errors.Is(err, store.ErrErased) {
		n.changeWorth(name, func(w *savedWorth) { w.Done = version })
	}
	return err
}

// trainAlone trains a model on the node's own rows by the model's job, and measures it. It does so
// once for the same rows and settings.
func (n *Node) trainAlone(ctx context.Context, name string) error {
	known, spec := n.worths.of(name), &choirv1.JobSpec{}
	if err := proto.Unmarshal(known.Job, spec); err != nil {
		return err
	}
	job, err := jobspec.Parse(spec, nil)
	if err != nil {
		return err
	}
	rows, err := n.rowsFor(job.Schema)
	if err != nil {
		return err
	}
	defer rows.Close()
	ctx, stop := rows.Watch(ctx)
	defer stop()
	from, err := digestOf(&job, rows)
	if err != nil || from == known.Trained {
		return err
	}
	var alone *float64
	need := footprint.Node(job.Algorithm, 1) + footprint.Evaluation(job.Algorithm)/2 // and a release
	if err = n.trainer.examples.Budget().CheckModel(need, 0); err == nil {
		alone, err = compare.Alone(ctx, &job, spec, rows, n.aside(ctx))
	}
	if stopped := cmp.Or(rows.Err(), ctx.Err()); stopped != nil {
		return stopped
	}
	n.changeWorth(name, func(w *savedWorth) { w.Trained, w.Alone = from, alone })
	n.deps.Log.Info("trained a model alone", "model", name)
	return err
}

// aside returns a function that training alone calls before each step. It lets rounds and
// predictions go first.
func (n *Node) aside(ctx context.Context) func() {
	predictions := n.server.Pauser()
	return func() {
		for n.trainer.busy.Load() && pause.For(ctx, roundLook) == nil {
		}
		predictions()
	}
}

// digestOf identifies what a model that is trained alone follows from.
func digestOf(job *jobspec.Job, rows *examples.Reader) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%x %+v %+v %d", job.Schema.Digest(), job.Network.Spec(), job.Local, job.Batch)
	err := rows.Digest(h)
	return hex.EncodeToString(h.Sum(nil)), err
}
