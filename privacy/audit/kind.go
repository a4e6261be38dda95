package audit

import "fmt"

// Kind identifies the type of a log record. The number of a kind is never reused for another type.
type Kind uint64

// Kinds of records.
const (
	KindGenesis Kind = iota + 1
	KindEpochAnnounced
	KindTokenCreated
	KindEnrolled
	KindJobSubmitted
	KindRoundOpened
	KindBatchAccepted
	KindRoundCut
	KindCharged
	KindRoundClosed
	KindRoundAbandoned
	KindReleased
	KindIncident
	KindJobEnded
	KindTokenRevoked
	KindNodeRevoked
	KindPersonRevoked
	KindJoinRequested
	KindCoordinatorApproved
	KindCoordinatorRemoved
	KindJobControlled
	KindRootRotated
	KindCoordinatorRenewed
	KindOfficerAdmitted
	KindRestored
	KindRolledOut
	KindStartModel
	KindJobTerms
	KindDecision
	KindOfficerRequired
	KindWrittenOff
	KindDated
	KindReleaseDeleted
	KindProtocolAdopted
	KindBaseline
	KindGroupsFixed
	KindSharersFixed
	KindGroupsConfirmed
	KindGroupsCounted
	KindRoundVoid
	KindRoundSteps
	KindActed
	KindHolder
)

// Kinds of records for erasure and recall orders.
const (
	KindOrder Kind = iota + 45
	KindOrdersConfirmed
)

// kinds is the table of record kinds. To add a kind, add a constant above, a type that implements
// Record, and a row here.
var kinds = [...]recordKind{
	KindGenesis:             kindOf("genesis", (*history).applyGenesis),
	KindEpochAnnounced:      kindOf("epoch announced", (*history).announceEpoch),
	KindTokenCreated:        kindOf("token created", (*history).createToken),
	KindEnrolled:            kindOf("enrolled", (*history).enrol),
	KindJobSubmitted:        kindOf("job submitted", (*history).submit),
	KindRoundOpened:         kindOf("round opened", (*history).open),
	KindBatchAccepted:       kindOf("batch accepted", (*history).accept),
	KindRoundCut:            kindOf("round cut", (*history).cut),
	KindCharged:             kindOf("charged", (*history).charge),
	KindRoundClosed:         kindOf("round closed", (*history).close),
	KindRoundAbandoned:      kindOf("round abandoned", (*history).abandon),
	KindReleased:            kindOf("released", (*history).release),
	KindIncident:            kindOf("incident", (*history).incident),
	KindJobEnded:            kindOf("job ended", (*history).endJob),
	KindTokenRevoked:        kindOf("token revoked", (*history).revokeToken),
	KindSucceeded:           kindOf("succeeded", (*history).succeed),
	KindNodeRevoked:         kindOf("node revoked", (*history).revokeNode),
	KindPersonRevoked:       kindOf("person revoked", (*history).revokePerson),
	KindJoinRequested:       kindOf("join requested", (*history).requestJoin),
	KindCoordinatorApproved: kindOf("coordinator approved", (*history).approve),
	KindCoordinatorRemoved:  kindOf("coordinator removed", (*history).remove),
	KindJobControlled:       kindOf("job controlled", (*history).control),
	KindRootRotated:         kindOf("root rotated", (*history).rotateRoot),
	KindCoordinatorRenewed:  kindOf("coordinator renewed", (*history).renew),
	KindOfficerAdmitted:     kindOf("officer admitted", (*history).admitOfficer),
	KindRestored:            kindOf("restored", (*history).restore),
	KindRolledOut:           kindOf("rolled out", (*history).rollOut),
	KindStartModel:          kindOf("start model", (*history).startFrom),
	KindActed:               kindOf("acted", (*history).attribute),
	KindHolder:              kindOf("holder", (*history).nameHolder),
	KindJobTerms:            kindOf("job terms", (*history).setTerms),
	KindDecision:            kindOf("officer decided", (*history).decide),
	KindOfficerRequired:     kindOf("officer required", (*history).requireOfficer),
	KindWrittenOff:          kindOf("written off", (*history).writeOff),
	KindDated:               kindOf("dated", (*history).date),
	KindReleaseDeleted:      kindOf("release deleted", (*history).deleteRelease),
	KindProtocolAdopted:     kindOf("protocol adopted", (*history).adopt),
	KindBaseline:            kindOf("baseline", (*history).setBaseline),
	KindGroupsFixed:         kindOf("groups fixed", (*history).fixGroups),
	KindSharersFixed:        kindOf("sharers fixed", (*history).fixSharers),
	KindGroupsConfirmed:     kindOf("groups confirmed", (*history).confirmGroups),
	KindGroupsCounted:       kindOf("groups counted", (*history).countGroups),
	KindRoundVoid:           kindOf("round void", (*history).void),
	KindRoundSteps:          kindOf("round steps", (*history).setSteps),

	KindWeights: kindOf("weights", (*history).recordWeights),

	KindCoordinatorMoved: kindOf("coordinator moved", (*history).move),

	KindRunPlanned: kindOf("run planned", (*history).planRun),

	KindOrder:           kindOf("order given", (*history).order),
	KindOrdersConfirmed: kindOf("orders confirmed", (*history).confirmOrders),

	KindJobUpdated:    kindOf("job updated", (*history).update),
	KindUpdateSettled: kindOf("update settled", (*history).settleUpdate),

	KindSchemaExtended: kindOf("schema extended", (*history).extendSchema),

	KindAdmitted: kindOf("devices admitted", (*history).admit),
	KindSumAdded: kindOf("sum added", (*history).addSum),

	KindWithdrawn: kindOf("node withdrawn", (*history).withdraw),

	KindDevicesExpired: kindOf("devices expired", (*history).expireDevices),

	KindRowsMoved:     kindOf("rows moved", (*history).moveRows),
	KindRowsDestroyed: kindOf("rows destroyed", (*history).destroyRows),
	KindKeyReplaced:   kindOf("key replaced", (*history).replaceKey),
}

// recordKind describes how to decode and verify records of one kind.
type recordKind struct {
	name  string
	blank func() Record                    // returns an empty record
	apply func(h *history, r Record) error // checks the record against those before it
}

func kindOf[T any, R interface {
	*T
	Record
}](name string, rule func(*history, R) error) recordKind {
	return recordKind{
		name:  name,
		blank: func() Record { return R(new(T)) },
		apply: func(h *history, r Record) error { return rule(h, r.(R)) },
	}
}

// known reports whether k is a defined kind.
func (k Kind) known() bool { return k < Kind(len(kinds)) && kinds[k].blank != nil }

// String returns the kind's name.
func (k Kind) String() string {
	if k.known() {
		return kinds[k].name
	}
	return fmt.Sprintf("kind %d", uint64(k))
}

// Kind returns the kind of the record, as do the Kind methods below.
func (*Genesis) Kind() Kind             { return KindGenesis }
func (*EpochAnnounced) Kind() Kind      { return KindEpochAnnounced }
func (*TokenCreated) Kind() Kind        { return KindTokenCreated }
func (*Enrolled) Kind() Kind            { return KindEnrolled }
func (*JobSubmitted) Kind() Kind        { return KindJobSubmitted }
func (*RoundOpened) Kind() Kind         { return KindRoundOpened }
func (*BatchAccepted) Kind() Kind       { return KindBatchAccepted }
func (*RoundCut) Kind() Kind            { return KindRoundCut }
func (*Charged) Kind() Kind             { return KindCharged }
func (*RoundClosed) Kind() Kind         { return KindRoundClosed }
func (*RoundAbandoned) Kind() Kind      { return KindRoundAbandoned }
func (*Released) Kind() Kind            { return KindReleased }
func (*Incident) Kind() Kind            { return KindIncident }
func (*JobEnded) Kind() Kind            { return KindJobEnded }
func (*TokenRevoked) Kind() Kind        { return KindTokenRevoked }
func (*NodeRevoked) Kind() Kind         { return KindNodeRevoked }
func (*PersonRevoked) Kind() Kind       { return KindPersonRevoked }
func (*JoinRequested) Kind() Kind       { return KindJoinRequested }
func (*CoordinatorApproved) Kind() Kind { return KindCoordinatorApproved }
func (*CoordinatorRemoved) Kind() Kind  { return KindCoordinatorRemoved }
func (*JobControlled) Kind() Kind       { return KindJobControlled }
func (*RootRotated) Kind() Kind         { return KindRootRotated }
func (*CoordinatorRenewed) Kind() Kind  { return KindCoordinatorRenewed }
func (*OfficerAdmitted) Kind() Kind     { return KindOfficerAdmitted }
func (*Restored) Kind() Kind            { return KindRestored }
func (*RolledOut) Kind() Kind           { return KindRolledOut }
func (*StartModel) Kind() Kind          { return KindStartModel }
func (*JobTerms) Kind() Kind            { return KindJobTerms }
func (*Decision) Kind() Kind            { return KindDecision }
func (*OfficerRequired) Kind() Kind     { return KindOfficerRequired }
func (*WrittenOff) Kind() Kind          { return KindWrittenOff }
func (*Dated) Kind() Kind               { return KindDated }
func (*ReleaseDeleted) Kind() Kind      { return KindReleaseDeleted }
func (*ProtocolAdopted) Kind() Kind     { return KindProtocolAdopted }
func (*Baseline) Kind() Kind            { return KindBaseline }
