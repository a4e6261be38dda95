package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Errors that callers test for. Apply returns an error for every refusal; these have a meaning
// beyond their text.
var (
	// the round's number, attempt, phase or term is no longer what the command expects
	ErrStale = errors.New("the round has moved on")
	// too few nodes have budget left for a minimum cohort, now and later
	ErrBudget = errors.New("budget spent")
	ErrCohort = errors.New("too few nodes") // fewer nodes than the minimum cohort, at the moment
	// unknown, revoked or expired token, wrong secret, or used with another key
	ErrToken  = errors.New("token refused")
	ErrExists = errors.New("exists already") // the name is taken
	// malformed command, other version or unknown fields
	ErrFormat = errors.New("command not understood")
	// comes with ErrFormat. A replica that skipped such a command would differ from the others.
	ErrNewer = errors.New("a newer version wrote it")
	ErrTaken = errors.New("node's update already counted") // *DuplicateError matches it
	ErrState = errors.New("that is not possible now")      // the job's state does not allow this

	// older coordinators would not understand the command
	ErrProtocol = errors.New("not every coordinator is new enough")
)

// DuplicateError refuses a batch with nodes that were already counted, or were revoked after they
// sent. The proposer removes their updates and proposes the batch again.
type DuplicateError struct {
	Nodes   []string // all nodes to remove
	Revoked []string // those of Nodes that were revoked
}

func (e *DuplicateError) Error() string {
	if len(e.Revoked) > 0 {
		return fmt.Sprintf("%v, or revoked: %s", ErrTaken, strings.Join(e.Nodes, ", "))
	}
	return fmt.Sprintf("%v: %s", ErrTaken, strings.Join(e.Nodes, ", "))
}

// Is makes errors.Is(err, ErrTaken) true.
func (e *DuplicateError) Is(target error) bool { return target == ErrTaken }

// Apply returns the state after one log entry. The error says why the command was refused, nil if
// it was not; Apply cannot fail in any other way. It never changes s. index and term are those of
// the entry.
func Apply(s *State, index, term uint64, command []byte) (*State, error) {
	next := *s
	next.Index = index
	c, err := DecodeCommand(command)
	if err != nil {
		return &next, err
	}
	if next.Cluster == "" && c.GetGenesis() == nil {
		return &next, errors.New("the federation is not founded yet")
	}
	t := &transition{State: &next, index: index, term: term}
	refused := t.checkProtocol(c)
	if refused == nil {
		refused = t.applyAs(c)
	}
	if refused == nil {
		t.extendChain(c.GetRemoveCoordinator().GetResignation())
		t.measure(s.Jobs, c)
	}
	if refused != nil && !t.incident { // drop everything that the refused command changed
		undone := *s
		undone.Index = index
		return &undone, refused
	}
	return &next, refused
}

// transition is the new state while Apply builds it. Its methods never change what it shares with
// the old state: they replace that with a changed copy.
type transition struct {
	*State
	index, term uint64
	incident    bool // the refusal was recorded, so the state is kept
	by          attribution
}

func (t *transition) apply(c *choirv1.Command) error {
	switch b := c.Body.(type) {
	case *choirv1.Command_Genesis:
		return t.genesis(b.Genesis)
	case *choirv1.Command_AnnounceEpoch:
		return t.announceEpoch(b.AnnounceEpoch)
	case *choirv1.Command_CreateToken:
		return t.createToken(b.CreateToken)
	case *choirv1.Command_Enrol:
		return t.enrol(b.Enrol)
	case *choirv1.Command_SubmitJob:
		return t.submitJob(b.SubmitJob)
	case *choirv1.Command_OpenRound:
		return t.openRound(b.OpenRound)
	case *choirv1.Command_FixGroups:
		return t.fixGroups(b.FixGroups)
	case *choirv1.Command_FixSharers:
		return t.fixSharers(b.FixSharers)
	case *choirv1.Command_AcceptBatch:
		return t.acceptBatch(b.AcceptBatch)
	case *choirv1.Command_CutRound:
		return t.cutRound(b.CutRound)
	case *choirv1.Command_Charge:
		return t.charge(b.Charge)
	case *choirv1.Command_CloseRound:
		return t.endIfRecalled(b.CloseRound.GetKey().GetJob(), t.closeRound(b.CloseRound))
	case *choirv1.Command_AbandonRound:
		return t.abandonRound(b.AbandonRound)
	case *choirv1.Command_PublishRelease:
		return t.publishRelease(b.PublishRelease)
	case *choirv1.Command_RecordIncident:
		return t.recordIncident(b.RecordIncident)
	case *choirv1.Command_EndJob:
		return t.endJob(b.EndJob)
	case *choirv1.Command_RevokeToken:
		return t.revokeToken(b.RevokeToken)
	case *choirv1.Command_RevokeNode:
		return t.revokeNode(b.RevokeNode)
	case *choirv1.Command_SucceedNode:
		return t.succeedNode(b.SucceedNode)
	case *choirv1.Command_WithdrawNode:
		return t.withdraw(b.WithdrawNode)
	case *choirv1.Command_RevokePerson:
		return t.revokePerson(b.RevokePerson)
	case *choirv1.Command_RequestJoin:
		return t.requestJoin(b.RequestJoin)
	case *choirv1.Command_ApproveCoordinator:
		return t.approveCoordinator(b.ApproveCoordinator)
	case *choirv1.Command_RemoveCoordinator:
		return t.removeCoordinator(b.RemoveCoordinator)
	case *choirv1.Command_SignRoster:
		return t.signRoster(b.SignRoster)
	case *choirv1.Command_ControlJob:
		return t.endIfRecalled(b.ControlJob.GetJob(), t.controlJob(b.ControlJob))
	case *choirv1.Command_RotateRoot:
		return t.rotateRoot(b.RotateRoot)
	case *choirv1.Command_RenewCoordinator:
		return t.renewCoordinator(b.RenewCoordinator)
	case *choirv1.Command_MoveCoordinator:
		return t.moveCoordinator(b.MoveCoordinator)
	case *choirv1.Command_AdmitOfficer:
		return t.admitOfficer(b.AdmitOfficer)
	case *choirv1.Command_DeleteJob:
		return t.deleteJob(b.DeleteJob)
	case *choirv1.Command_DeleteRelease:
		return t.deleteRelease(b.DeleteRelease)
	case *choirv1.Command_AdoptProtocol:
		return t.adoptProtocol(b.AdoptProtocol)
	case *choirv1.Command_RestoreCluster:
		return t.restoreCluster(b.RestoreCluster)
	case *choirv1.Command_RollBack:
		return t.rollBack(b.RollBack)
	case *choirv1.Command_PromoteRelease:
		return t.promoteRelease(b.PromoteRelease)
	case *choirv1.Command_Decide:
		return t.decide(b.Decide)
	case *choirv1.Command_GiveOrder:
		return t.giveOrder(b.GiveOrder)
	case *choirv1.Command_RecordWeights:
		return t.recordWeights(b.RecordWeights, true)
	case *choirv1.Command_ConfirmOrders:
		return t.confirmOrders(b.ConfirmOrders)
	case *choirv1.Command_RequireOfficer:
		return t.requireOfficer(b.RequireOfficer)
	}
	return fmt.Errorf("%w: unknown command", ErrFormat)
}

// record appends a record to the audit log, together with the decision that it records.
// The ledger changes only here, so it follows from the records.
func (t *transition) record(r audit.Record) {
	t.attribute(r)
	t.Log, t.Ledger = t.Log.Append(audit.Encode(r)), t.Ledger.After(r)
}

// recordDate records a command's time in Unix milliseconds, if it has one and the day has changed.
// The time of a person's act has been recorded already, and comes first.
func (t *transition) recordDate(ms int64) {
	if day := ms / dayMS; ms > 0 && day != t.Day && t.by.person == nil {
		t.Day = day
		t.record(&audit.Dated{TimeMS: ms})
	}
}

// put returns a copy of a table with one entry changed. The table may be nil.
func put[V any](table map[string]V, key string, v V) map[string]V {
	out := make(map[string]V, len(table)+1)
	maps.Copy(out, table)
	out[key] = v
	return out
}

// without returns a copy of a table without one entry, and nil instead of an empty table, because
// snapshots omit empty tables.
func without[V any](table map[string]V, key string) map[string]V {
	out := maps.Clone(table)
	delete(out, key)
	if len(out) == 0 {
		return nil
	}
	return out
}

// editJob replaces a job with a copy and returns the copy, which may be changed.
func (t *transition) editJob(name string) (*Job, error) {
	old, ok := t.Jobs[name]
	if !ok {
		return nil, fmt.Errorf("job %q does not exist", name)
	}
	j := *old
	t.Jobs = maps.Clone(t.Jobs)
	t.Jobs[name] = &j
	return &j, nil
}

// editLastRound replaces the job's last round with a copy and returns the copy, which may be
// changed.
func (j *Job) editLastRound() *Round {
	r := *j.Current()
	r.Masks = r.Masks.edit()
	j.Rounds = slices.Clone(j.Rounds)
	j.Rounds[len(j.Rounds)-1] = &r
	return &r
}

// digest converts a required digest from its bytes in a command.
func digest(field string, b []byte) (Digest, error) {
	if len(b) != len(Digest{}) {
		return Digest{}, fmt.Errorf("%w: %s: digest of %d bytes, want 32", ErrFormat, field, len(b))
	}
	if d := Digest(b); !d.IsZero() {
		return d, nil
	}
	return Digest{}, fmt.Errorf("%w: %s: a digest of zeros stands for an absent one", ErrFormat, field)
}

// optionalDigest converts a digest that may be absent. An absent one is zero.
func optionalDigest(field string, b []byte) (Digest, error) {
	if len(b) == 0 {
		return Digest{}, nil
	}
	return digest(field, b)
}

// checkText refuses an empty text, and one that is too long to keep on every replica.
func checkText(field, text string, limit int) error {
	if text == "" || len(text) > limit {
		return fmt.Errorf("%w: %s of %d bytes, want 1 to %d", ErrFormat, field, len(text), limit)
	}
	return nil
}

// checkTime refuses a time before 1970.
func checkTime(ms int64) error {
	if ms <= 0 {
		return fmt.Errorf("%w: time %d ms is not after 1970", ErrFormat, ms)
	}
	return nil
}
