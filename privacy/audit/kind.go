package audit

import "fmt"

// Kind identifies the type of a log record. The number of a kind is never reused for another type.
type Kind uint64

// Kinds of records.
const (
	KindGenesis Kind = iota + 1
	kindEpochAnnounced
	kindTokenCreated
	kindEnrolled
	KindJobSubmitted
	KindRoundOpened
	kindBatchAccepted
	kindRoundCut
	kindCharged
	KindRoundClosed
	kindRoundAbandoned
	KindReleased
	kindIncident
	KindJobEnded
	kindTokenRevoked
	kindNodeRevoked
	kindPersonRevoked
	kindJoinRequested
	kindCoordinatorApproved
	kindCoordinatorRemoved
	KindJobControlled
	kindRootRotated
	kindCoordinatorRenewed
	kindOfficerAdmitted
	KindRestored
	kindRolledOut
	KindStartModel
	KindJobTerms
	KindDecision
	kindOfficerRequired
	kindWrittenOff
	KindDated
	kindReleaseDeleted
	kindProtocolAdopted
	kindBaseline
	kindGroupsFixed
	kindSharersFixed
	kindGroupsConfirmed
	kindGroupsCounted
	kindRoundVoid
	kindRoundSteps
	KindActed
	kindHolder
)

// Kinds of records for erasure and recall orders.
const (
	kindOrder Kind = iota + 45
	kindOrdersConfirmed
)

// kinds is the table of record kinds. To add a kind, add a constant above, a type that implements
// Record, and a row here.
var kinds = [...]recordKind{
	KindGenesis:             kindOf("genesis", (*history).applyGenesis),
	kindEpochAnnounced:      kindOf("epoch announced", (*history).announceEpoch),
	kindTokenCreated:        kindOf("token created", (*history).createToken),
	kindEnrolled:            kindOf("enrolled", (*history).enrol),
	KindJobSubmitted:        kindOf("job submitted", (*history).submit),
	KindRoundOpened:         kindOf("round opened", (*history).open),
	kindBatchAccepted:       kindOf("batch accepted", (*history).accept),
	kindRoundCut:            kindOf("round cut", (*history).cut),
	kindCharged:             kindOf("charged", (*history).charge),
	KindRoundClosed:         kindOf("round closed", (*history).close),
	kindRoundAbandoned:      kindOf("round abandoned", (*history).abandon),
	KindReleased:            kindOf("released", (*history).release),
	kindIncident:            kindOf("incident", (*history).incident),
	KindJobEnded:            kindOf("job ended", (*history).endJob),
	kindTokenRevoked:        kindOf("token revoked", (*history).revokeToken),
	kindSucceeded:           kindOf("succeeded", (*history).succeed),
	kindNodeRevoked:         kindOf("node revoked", (*history).revokeNode),
	kindPersonRevoked:       kindOf("person revoked", (*history).revokePerson),
	kindJoinRequested:       kindOf("join requested", (*history).requestJoin),
	kindCoordinatorApproved: kindOf("coordinator approved", (*history).approve),
	kindCoordinatorRemoved:  kindOf("coordinator removed", (*history).remove),
	KindJobControlled:       kindOf("job controlled", (*history).control),
	kindRootRotated:         kindOf("root rotated", (*history).rotateRoot),
	kindCoordinatorRenewed:  kindOf("coordinator renewed", (*history).renew),
	kindOfficerAdmitted:     kindOf("officer admitted", (*history).admitOfficer),
	KindRestored:            kindOf("restored", (*history).restore),
	kindRolledOut:           kindOf("rolled out", (*history).rollOut),
	KindStartModel:          kindOf("start model", (*history).startFrom),
	KindActed:               kindOf("acted", (*history).attribute),
	kindHolder:              kindOf("holder", (*history).nameHolder),
	KindJobTerms:            kindOf("job terms", (*history).setTerms),
	KindDecision:            kindOf("officer decided", (*history).decide),
	kindOfficerRequired:     kindOf("officer required", (*history).requireOfficer),
	kindWrittenOff:          kindOf("written off", (*history).writeOff),
	KindDated:               kindOf("dated", (*history).date),
	kindReleaseDeleted:      kindOf("release deleted", (*history).deleteRelease),
	kindProtocolAdopted:     kindOf("protocol adopted", (*history).adopt),
	kindBaseline:            kindOf("baseline", (*history).setBaseline),
	kindGroupsFixed:         kindOf("groups fixed", (*history).fixGroups),
	kindSharersFixed:        kindOf("sharers fixed", (*history).fixSharers),
	kindGroupsConfirmed:     kindOf("groups confirmed", (*history).confirmGroups),
	kindGroupsCounted:       kindOf("groups counted", (*history).countGroups),
	kindRoundVoid:           kindOf("round void", (*history).void),
	kindRoundSteps:          kindOf("round steps", (*history).setSteps),

	KindWeights: kindOf("weights", (*history).recordWeights),

	kindCoordinatorMoved: kindOf("coordinator moved", (*history).move),

	kindRunPlanned: kindOf("run planned", (*history).planRun),

	kindOrder:           kindOf("order given", (*history).order),
	kindOrdersConfirmed: kindOf("orders confirmed", (*history).confirmOrders),

	KindJobUpdated:    kindOf("job updated", (*history).update),
	KindUpdateSettled: kindOf("update settled", (*history).settleUpdate),

	kindSchemaExtended: kindOf("schema extended", (*history).extendSchema),

	kindAdmitted: kindOf("devices admitted", (*history).admit),
	kindSumAdded: kindOf("sum added", (*history).addSum),

	kindWithdrawn: kindOf("node withdrawn", (*history).withdraw),

	kindDevicesExpired: kindOf("devices expired", (*history).expireDevices),

	kindRowsMoved:     kindOf("rows moved", (*history).moveRows),
	kindRowsDestroyed: kindOf("rows destroyed", (*history).destroyRows),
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
func (*EpochAnnounced) Kind() Kind      { return kindEpochAnnounced }
func (*TokenCreated) Kind() Kind        { return kindTokenCreated }
func (*Enrolled) Kind() Kind            { return kindEnrolled }
func (*JobSubmitted) Kind() Kind        { return KindJobSubmitted }
func (*RoundOpened) Kind() Kind         { return KindRoundOpened }
func (*BatchAccepted) Kind() Kind       { return kindBatchAccepted }
func (*RoundCut) Kind() Kind            { return kindRoundCut }
func (*Charged) Kind() Kind             { return kindCharged }
func (*RoundClosed) Kind() Kind         { return KindRoundClosed }
func (*RoundAbandoned) Kind() Kind      { return kindRoundAbandoned }
func (*Released) Kind() Kind            { return KindReleased }
func (*Incident) Kind() Kind            { return kindIncident }
func (*JobEnded) Kind() Kind            { return KindJobEnded }
func (*TokenRevoked) Kind() Kind        { return kindTokenRevoked }
func (*NodeRevoked) Kind() Kind         { return kindNodeRevoked }
func (*PersonRevoked) Kind() Kind       { return kindPersonRevoked }
func (*JoinRequested) Kind() Kind       { return kindJoinRequested }
func (*CoordinatorApproved) Kind() Kind { return kindCoordinatorApproved }
func (*CoordinatorRemoved) Kind() Kind  { return kindCoordinatorRemoved }
func (*JobControlled) Kind() Kind       { return KindJobControlled }
func (*RootRotated) Kind() Kind         { return kindRootRotated }
func (*CoordinatorRenewed) Kind() Kind  { return kindCoordinatorRenewed }
func (*OfficerAdmitted) Kind() Kind     { return kindOfficerAdmitted }
func (*Restored) Kind() Kind            { return KindRestored }
func (*RolledOut) Kind() Kind           { return kindRolledOut }
func (*StartModel) Kind() Kind          { return KindStartModel }
func (*JobTerms) Kind() Kind            { return KindJobTerms }
func (*Decision) Kind() Kind            { return KindDecision }
func (*OfficerRequired) Kind() Kind     { return kindOfficerRequired }
func (*WrittenOff) Kind() Kind          { return kindWrittenOff }
func (*Dated) Kind() Kind               { return KindDated }
func (*ReleaseDeleted) Kind() Kind      { return kindReleaseDeleted }
func (*ProtocolAdopted) Kind() Kind     { return kindProtocolAdopted }
func (*Baseline) Kind() Kind            { return kindBaseline }
