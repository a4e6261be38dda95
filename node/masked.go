package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/encoding"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/mechanism"
	"choir.example/internal/setting"
	"choir.example/model/data"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// masks returns the weakest masks that the owner accepts.
func (p Policy) masks() mechanism.Masks {
	keys := mechanism.Privacy{Updates: p.Updates, HideAmong: p.HideAmong, Colluders: p.Colluders}
	if p.HideAmong != 0 || p.Colluders != 0 || p.pinned() {
		keys.Updates = mechanism.Masked
	}
	return mechanism.MasksOf(keys)
}

func (p Policy) pinned() bool { return p.Peers != "" }

func (p Policy) checkUpdates() error {
	m := p.masks()
	switch {
	case p.Updates != "" && p.Updates != mechanism.Masked && (p.Updates != mechanism.Plain || m.On):
		return setting.Errorf("Policy.Updates",
			" is %.40q, want masked, or plain without hide_among, colluders and peers", p.Updates)
	case !m.On:
		return nil
	}
	return cmp.Or(setting.Within("Policy.HideAmong", float64(m.HideAmong), 2, secagg.MaxGroup),
		setting.Within("Policy.Colluders", float64(m.Colluders), 0,
			float64(secagg.MaxGroup-m.HideAmong)))
}

// allowsUpdates refuses a job whose masks are weaker than the policy's.
func (p Policy) allowsUpdates(job mechanism.Masks) error {
	switch want := p.masks(); {
	case want.On && !job.On:
		return forbidden("wants updates: masked")
	case job.HideAmong < want.HideAmong:
		return forbidden("wants hide_among: %d, and the job has %d", want.HideAmong, job.HideAmong)
	case job.Colluders < want.Colluders:
		return forbidden("wants colluders: %d, and the job has %d", want.Colluders, job.Colluders)
	}
	return nil
}

// allowsSchema refuses, on a node with pins, a schema that is narrower than its table's, unless the
// owner has imported rows under it. The public weight counts the rows that fit the job's schema, so
// a coordinator that could choose ranges and categories could ask how many rows lie in them.
func (p Policy) allowsSchema(table *store.Store, job *data.Schema) error {
	if !p.pinned() || !narrower(job, table.Schema()) {
		return nil
	}
	digest := fmt.Sprintf("%x", job.Digest())
	if slices.ContainsFunc(table.List(), func(i store.Import) bool { return i.Schema == digest }) {
		return nil
	}
	return forbidden("pins peers, so it wants its table's schema or that of an import, " +
		"and the job's is narrower")
}

// narrower reports whether a schema lacks values of one that covers it.
func narrower(s, own *data.Schema) bool {
	return slices.ContainsFunc(s.Columns, func(c data.Column) bool {
		return slices.ContainsFunc(own.Columns, func(o data.Column) bool {
			return o.Name == c.Name &&
				(len(c.Categories) < len(o.Categories) || c.Min > o.Min || c.Max < o.Max)
		})
	})
}

// demand returns what the owner wants of a job's groups. It reads the file of peers anew.
func (w *trainer) demand(job fedavg.Privacy) (d secagg.Demand, err error) {
	m := w.policy.masks()
	if w.policy.pinned() && job.Noise == mechanism.SharedNoise {
		m = mechanism.MasksOf(job) // pinned peers must bring the whole noise
	}
	d.HideAmong, d.Colluders = m.HideAmong, m.Colluders
	if !w.policy.pinned() {
		return d, nil
	}
	if d.Peers, err = masking.ReadPeers(w.policy.Peers, w.key); err != nil {
		return d, refusal.New(err.Error(),
			"its owner's file of peers cannot be used; choir node status on its machine says why")
	}
	return d, nil
}

// admitMasks refuses a job whose masks cannot satisfy the owner, whoever else takes part.
func (w *trainer) admitMasks(job fedavg.Privacy) error {
	if err := w.policy.allowsUpdates(mechanism.MasksOf(job)); err != nil {
		return err
	}
	d, err := w.demand(job)
	if err != nil {
		return err
	}
	return enoughPeers(d)
}

// enoughPeers refuses pins that no group can satisfy. Each other member raises the threshold by
// one, so only the node and its peers count.
func enoughPeers(d secagg.Demand) error {
	if need := d.HideAmong + d.Colluders - 1; d.Peers != nil && len(d.Peers) < need {
		return forbidden("pins too few peers for hide_among: %d and colluders: %d; policy.peers "+
			"lists %d, and needs %d", d.HideAmong, d.Colluders, len(d.Peers), need)
	}
	return nil
}

// openSessions prepares for masked rounds.
func (n *Node) openSessions(box *seal.Box) (err error) {
	w := n.trainer
	w.records, err = masking.OpenRecords(n.cfg.Dir, box.Sub(masking.Dir),
		n.id.Root.Subject.CommonName, !n.journal.noSync)
	w.sessions = masking.New(masking.Deps{Key: n.id.Key, Rand: n.deps.Rand, Log: n.deps.Log,
		Records: w.records, Ended: n.sessionEnded, Step: n.observeStep, Exchange: n.exchange,
		Masked: n.observeMasked})
	n.sessions = w.sessions
	return err
}

// checkPeers refuses to start with a file of peers that cannot be used.
func (n *Node) checkPeers() error {
	d, err := n.trainer.demand(fedavg.Privacy{})
	if few := enoughPeers(d); few != nil {
		n.deps.Log.Warn("the node can take part in no job", "error", few)
	}
	return err
}

func (n *Node) exchange(
	ctx context.Context, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	return n.client.Exchange(ctx, req, n.cfg.Poll)
}

// leavingLab is a Lab whose nodes drop out of masked rounds midway.
type leavingLab interface {
	Leaves(node string, round uint64, step string) bool
}

var errLeaves = &masking.Refusal{Err: errors.New("in the experiment it drops out")}

func (n *Node) observeStep(key *choirv1.RoundKey, step choirv1.Step) error {
	name := masking.StepName(step)
	if f := n.deps.Observe.Step; f != nil {
		f(key.Job, key.Round, key.Attempt, name)
	}
	if lab, ok := n.deps.Lab.(leavingLab); ok && lab.Leaves(n.id.Name, key.Round, name) {
		return errLeaves
	}
	return nil
}

func (n *Node) observeMasked(masked []byte) {
	if f := n.deps.Observe.Masked; f != nil {
		f(masked)
	}
}

// errSecretsLost declines an attempt whose session has ended, or whose payload is lost. To mask a
// second update with the same keys would reveal the difference of the two.
var errSecretsLost = &masking.Refusal{Err: errors.New(
	"it no longer has its secrets of this attempt, as after a restart")}

// maskedPayload is Node.payload for a masked round. It returns nil if a session has the update.
func (n *Node) maskedPayload(
	ctx context.Context, t *choirv1.Task, h fedavg.Header,
) ([]byte, error) {
	payload, err := n.spool.get(h)
	if err != nil {
		return nil, err
	}
	if payload != nil {
		if _, err := fedavg.DecodePayload(payload); err == nil { // from a plain job of the same name
			return nil, errSecretsLost
		}
		return payload, nil
	}
	_, running := n.sessions.Find(t.Key)
	switch queued, sent := n.sessions.Upload() == t, n.journal.has(t.Key); {
	case queued && sent, !queued && running: // it has its answer, or is still to come
		return nil, nil
	case t.Grouped || sent:
		return nil, errSecretsLost
	}
	if err := n.beforeWork(ctx, t); err != nil {
		return nil, err
	}
	return nil, n.hold(ctx, t, h)
}

// hold does the task of a masked round, and hands the update to a session.
func (n *Node) hold(ctx context.Context, t *choirv1.Task, h fedavg.Header) error {
	w := n.trainer
	s, err := w.check(t)
	if err != nil {
		return err
	}
	work := masking.Work{Task: t, Bytes: heldBytes(s, t)}
	if work.Recipients, err = recipients(n.id, t.Cluster, t.Keys, n.deps); err != nil {
		return err
	}
	if work.Owner, err = w.demand(s.Privacy); err != nil {
		return err
	}
	if err := n.sessions.Admit(t.Key); err != nil {
		return err
	}
	if err := secagg.SelfTest(encoding.Cipher(s.Masks())); err != nil {
		return &masking.Refusal{Err: err}
	}
	return w.work(ctx, t, func(u *fedavg.Update, _ encoding.Encoding) error {
		if t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && w.records.Measured(t.Job.Name, t.Model) {
			clear(u.Evaluations) // after a void round the same numbers would enter a second sum
			work.Withheld = true
		}
		round := s.At(t.Steps).Round(t.Kind, t.Key.Round, len(t.Candidates))
		held, err := round.Hold(u, nodeSeed(t, w.name))
		if err != nil {
			return err
		}
		work.Weight, work.Evaluated = held.Weight(), held.Evaluated()
		work.Mask = func(node *secagg.Node, sharers secagg.Set) error {
			payload, err := held.Encode(h, node, sharers)
			if err != nil {
				return err
			}
			n.observeMasked(payload)
			return n.spool.put(h, payload)
		}
		if f := n.deps.Observe.Holding; f != nil {
			f(h.Job, h.Round, h.Attempt, (&fedavg.Payload{Header: h, Update: *u}).Encode())
		}
		// A noised update stays: to drop it would tell that an erased customer had rows.
		if w.source != nil && s.guard == (plain{}) {
			work.Rows = w.source
		}
		n.sessions.Begin(work)
		return nil
	})
}

// heldBytes is the memory for a task's update and its payload in a session; 0 without masks. The
// payload is made only after the training.
func heldBytes(s *parsedJob, t *choirv1.Task) (bytes int64) {
	if s.Masks().On {
		shape := s.ShapeOf(t.Kind, t.Key.GetRound(), len(t.Candidates))
		bytes = 16*int64(shape.Scalars) + 40<<10*int64(shape.Evaluations)
		for _, length := range shape.Vectors {
			bytes += 8 * int64(length)
		}
	}
	return bytes
}

// sessionEnded records how a session ended, and returns the decline that coordinators must hear.
func (n *Node) sessionEnded(key *choirv1.RoundKey, why error) *choirv1.Decline {
	out, left := errors.AsType[*masking.LeftOut](why)
	switch {
	case why == nil:
		n.settleMasked(key, OutcomeCounted, "")
		return nil
	case left && n.journal.has(key):
		n.settleMasked(key, OutcomeUncounted, store.Shorten(out.Reason, refusal.MaxReason))
		return nil
	}
	n.progress.decline(&choirv1.Task{Key: key}, n.deps.Now(), why)
	if left {
		n.deps.Log.Info("update not counted", "job", key.Job, "round", key.Round, "attempt",
			key.Attempt, "reason", why)
		return nil
	}
	n.metrics.dropped.Inc()
	n.deps.Log.Warn("masked round left", "job", key.Job, "round", key.Round, "attempt", key.Attempt,
		"error", why)
	return declineFor(key, why)
}

// settleMasked records whether the sum of a round has a masked update that got a receipt.
func (n *Node) settleMasked(key *choirv1.RoundKey, outcome, reason string) {
	changed, err := n.journal.settle(key, outcome, reason)
	if changed {
		n.metrics.answered(outcome)
	}
	if err != nil {
		n.deps.Log.Warn("outcome of an update not saved", "error", err)
	}
}

// declineLost tells coordinators not to wait for the node's answers in attempts that have its
// update, and no session.
func (n *Node) declineLost(keys ...*choirv1.RoundKey) {
	for _, key := range keys {
		if _, ok := n.sessions.Find(key); !ok {
			n.sessions.Decline(declineFor(key, errSecretsLost))
		}
	}
}

// settleDoubts declines the attempts in doubt once a poll has brought no task. A task of their own
// job settles them, too.
func (n *Node) settleDoubts(t *choirv1.Task) {
	n.inDoubt = slices.DeleteFunc(n.inDoubt, func(key *choirv1.RoundKey) bool {
		if t == nil {
			n.declineLost(key)
		}
		return t == nil || t.Key.GetJob() == key.Job
	})
}

// uploadMeanwhile sends masked updates while the node works on a task, until ctx ends. The rounds
// of other jobs then need not wait for that task. It reports whether it left answers to be fetched.
func (n *Node) uploadMeanwhile(ctx context.Context) (sent bool) {
	for t := n.sessions.AwaitUpload(ctx); t != nil; t = n.sessions.AwaitUpload(ctx) {
		err := n.uploadSpooled(ctx, t)
		sent = true
		if err != nil && ctx.Err() != nil {
			break // Run goes on with it
		}
		n.sessions.Uploaded(t)
		if err != nil {
			n.progress.decline(t, n.deps.Now(), err)
			n.sessions.Decline(declineFor(t.Key, err))
		}
		n.partialsOf(ofMasked).KeepOnly()
	}
	return sent
}

func (n *Node) uploadSpooled(ctx context.Context, t *choirv1.Task) error {
	h, to, err := n.verifyTask(t)
	if err != nil {
		return err
	}
	payload, err := n.spool.get(h)
	if payload != nil { // otherwise its attempt is over
		_, err = n.send(ctx, t, h, payload, &transport.Upload{To: to, Progress: func(uint64, uint64) {}})
	}
	return err
}

// MaskPolicy is what a node's owner demands of secure aggregation.
type MaskPolicy struct {
	HideAmong int `json:"hide_among"`
	Colluders int `json:"colluders"`
	Peers     int `json:"peers"` // number of pinned peers; 0: none, or Trouble says why not
	// why the node can take part in no job
	Trouble string `json:"trouble,omitempty"`
}

// MaskedRound is a round with secure aggregation that a node is in.
type MaskedRound = masking.Round

// maskPolicy is nil if the owner allows plain updates.
func (w *trainer) maskPolicy() *MaskPolicy {
	if !w.policy.masks().On {
		return nil
	}
	d, err := w.demand(fedavg.Privacy{})
	p := &MaskPolicy{HideAmong: d.HideAmong, Colluders: d.Colluders, Peers: len(d.Peers)}
	if err = cmp.Or(err, enoughPeers(d)); err != nil {
		p.Trouble = err.Error()
	}
	return p
}

func masksOf(job *choirv1.JobSpec) mechanism.Masks { return jobspec.Declare(job).Masks }
