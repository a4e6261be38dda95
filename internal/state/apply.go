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

// Errors that callers can test for with errors.Is. Apply also rejects commands with other errors,
// which carry only a message.
var (
	// ErrStale means that a command is out of date: the round number, attempt, phase or Raft term
	// that it expects is no longer current.
	ErrStale = errors.New("the command is out of date")
	// ErrBudget means that too few nodes have budget left to form a minimum cohort, and that
	// waiting will not help. The leader stores the error's text as the reason why the job failed.
	ErrBudget = errors.New("budget spent")
	// ErrCohort means that fewer nodes than the minimum cohort are currently available.
	ErrCohort = errors.New("too few nodes")
	// ErrToken means that a token is unknown, revoked or expired, has the wrong secret, or was
	// already used with another key.
	ErrToken  = errors.New("token rejected")
	ErrExists = errors.New("already exists") // the name is already in use
	// ErrFormat means that a command is malformed, has an unsupported version, or has unknown
	// fields.
	ErrFormat = errors.New("invalid command")
	// ErrNewer means that a newer version of choir wrote the command or snapshot. For a command it
	// is returned together with ErrFormat. A replica must not skip such a command, or its state
	// would diverge from that of the other replicas.
	ErrNewer = errors.New("written by a newer version of choir")
	// ErrTaken means that a round has already accepted an update from the node. Apply returns a
	// *DuplicateError, which matches ErrTaken in errors.Is.
	ErrTaken = errors.New("the node's update was already counted")
	// ErrState means that the current state does not allow the command. For example, a finished job
	// cannot be paused.
	ErrState = errors.New("not possible in the current state")

	// ErrProtocol means that older coordinators would not be able to read the command.
	ErrProtocol = errors.New("not all coordinators run a recent enough version of choir")
)

// DuplicateError is the error for a batch that contains updates which the round cannot accept.
// Either the round already has an update from the same node, or the node was revoked after sending
// its update. The coordinator that proposed the batch removes these updates and proposes it again.
type DuplicateError struct {
	Nodes   []string // nodes whose updates must be removed from the batch
	Revoked []string // the subset of Nodes that was revoked
}

func (e *DuplicateError) Error() string {
	if len(e.Revoked) > 0 {
		return fmt.Sprintf("%v, or the node was revoked: %s", ErrTaken, strings.Join(e.Nodes, ", "))
	}
	return fmt.Sprintf("%v: %s", ErrTaken, strings.Join(e.Nodes, ", "))
}

// Is makes errors.Is(err, ErrTaken) true.
func (e *DuplicateError) Is(target error) bool { return target == ErrTaken }

// Apply returns the state that results from applying one Raft log entry to s. index and term
// identify the entry. The error is nil if the command was accepted, and otherwise explains why it
// was rejected; Apply cannot fail in any other way. It never modifies s.
func Apply(s *State, index, term uint64, command []byte) (*State, error) {
	next := *s
	next.Index = index
	c, err := DecodeCommand(command)
	if err != nil {
		return &next, err
	}
	if next.Cluster == "" && c.GetGenesis() == nil {
		return &next, errors.New("the federation has not been created yet")
	}
	t := &transition{State: &next, index: index, term: term}
	refused := t.checkProtocol(c)
	if refused == nil {
		refused = t.applyAs(c)
	}
	if refused == nil {
		t.extendChain(c.GetRemoveCoordinator().GetResignation())
		t.measure(s.Jobs, c)
		t.recordRuns(s, c)
	}
	// The command was rejected, so discard its changes and only advance the index. A rejection that
	// recorded an incident is the exception, because the incident must be kept.
	if refused != nil && !t.incident {
		undone := *s
		undone.Index = index
		return &undone, refused
	}
	return &next, refused
}

// transition is the new state while Apply builds it. Its methods never modify data that is shared
// with the old state; they replace it with a modified copy.
type transition struct {
	*State
	index, term uint64
	// `incident` is true if the command was rejected but recorded an incident. Apply then keeps the
	// new state instead of discarding it.
	incident bool
	by       attribution
	edited   []string       // names of the jobs that editJob has copied
	rejected *rejectedModel // set if the command decided against releasing a run's model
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
	case *choirv1.Command_AdmitDevices:
		return t.admitDevices(b.AdmitDevices)
	case *choirv1.Command_FixGroups:
		return t.fixGroups(b.FixGroups)
	case *choirv1.Command_FixSharers:
		return t.fixSharers(b.FixSharers)
	case *choirv1.Command_PrepareGroups:
		return t.prepareGroups(b.PrepareGroups)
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
	case *choirv1.Command_FinishMove:
		return t.finishMove(b.FinishMove)
	case *choirv1.Command_RenewDevice:
		return t.renewDevice(b.RenewDevice)
	case *choirv1.Command_ExpireDevices:
		return t.expireDevices(b.ExpireDevices)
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

// record appends a record to the audit log and updates the privacy ledger accordingly. The record
// is committed atomically with the change that it describes. No other code updates the ledger, so
// the ledger can always be rebuilt from the audit log.
func (t *transition) record(r audit.Record) {
	t.attribute(r)
	t.Log, t.Ledger = t.Log.Append(audit.Encode(r)), t.Ledger.After(r)
}

// recordDate adds a timestamp to the audit log if the day has changed since the previous timestamp.
// `ms` is the command's time in Unix milliseconds, or 0 if the command has no time. recordDate does
// nothing if a person issued the command, because applyAs has then already recorded the time.
func (t *transition) recordDate(ms int64) {
	if day := ms / dayMS; ms > 0 && day != t.Day && t.by.person == nil {
		t.Day = day
		t.record(&audit.Dated{TimeMS: ms})
	}
}

// put returns a copy of a map with one entry set. The map may be nil.
func put[V any](table map[string]V, key string, v V) map[string]V {
	out := make(map[string]V, len(table)+1)
	maps.Copy(out, table)
	out[key] = v
	return out
}

// without returns a copy of a map with one entry removed. It returns nil instead of an empty map,
// because snapshots omit empty maps.
func without[V any](table map[string]V, key string) map[string]V {
	out := maps.Clone(table)
	delete(out, key)
	if len(out) == 0 {
		return nil
	}
	return out
}

// editJob replaces a job in the new state with a copy and returns the copy, which the caller may
// modify.
func (t *transition) editJob(name string) (*Job, error) {
	old, ok := t.Jobs[name]
	if !ok {
		return nil, fmt.Errorf("job %q does not exist", name)
	}
	j := *old
	t.Jobs = maps.Clone(t.Jobs)
	t.Jobs[name] = &j
	if !slices.Contains(t.edited, name) {
		t.edited = append(t.edited, name)
	}
	return &j, nil
}

// editLastRound replaces the job's last round with a copy and returns the copy, which the caller
// may modify.
func (j *Job) editLastRound() *Round {
	r := *j.Current()
	r.Masks = r.Masks.edit()
	j.Rounds = slices.Clone(j.Rounds)
	j.Rounds[len(j.Rounds)-1] = &r
	return &r
}

// digest converts the bytes of a required command field to a Digest.
func digest(field string, b []byte) (Digest, error) {
	if len(b) != len(Digest{}) {
		return Digest{}, fmt.Errorf("%w: %s: the digest has %d bytes; expected 32",
			ErrFormat, field, len(b))
	}
	if d := Digest(b); !d.IsZero() {
		return d, nil
	}
	return Digest{}, fmt.Errorf("%w: %s: the digest must not be all zeros", ErrFormat, field)
}

// optionalDigest is like digest, but returns the zero Digest for an empty field.
func optionalDigest(field string, b []byte) (Digest, error) {
	if len(b) == 0 {
		return Digest{}, nil
	}
	return digest(field, b)
}

// checkText rejects a text that is empty or longer than limit bytes. The limit exists because every
// replica stores the text.
func checkText(field, text string, limit int) error {
	if text == "" || len(text) > limit {
		return fmt.Errorf("%w: %s has %d bytes; expected 1 to %d", ErrFormat, field, len(text), limit)
	}
	return nil
}

// checkTime rejects a time, in Unix milliseconds, that is not positive.
func checkTime(ms int64) error {
	if ms <= 0 {
		return fmt.Errorf("%w: time %d ms is not after 1970", ErrFormat, ms)
	}
	return nil
}
