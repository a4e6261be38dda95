package coordinator

import (
	"slices"

	"choir.example/coordinator/internal/cluster"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// callRule says who may make a call, and how fresh its answer must be.
type callRule struct {
	roles []seal.Role
	fresh freshness
}

// The callers of a call. RoleNone is a caller without a client certificate.
var (
	byCoordinators        = []seal.Role{seal.RoleCoordinator}
	byNodesOrAnonymous    = []seal.Role{seal.RoleNone, seal.RoleNode}
	byAnonymous           = []seal.Role{seal.RoleNone}
	byNodes               = []seal.Role{seal.RoleNode}
	byOperators           = []seal.Role{seal.RoleOperator}
	byOfficers            = []seal.Role{seal.RoleOfficer}
	byOperatorsOrOfficers = []seal.Role{seal.RoleOperator, seal.RoleOfficer}

	// readers are the roles of people. All of them may read what the console shows.
	readers = []seal.Role{seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor}
)

// freshness is how sure a coordinator must be that it is up to date before it answers a call.
type freshness int

const (
	// anyFreshness: the answer does not depend on being up to date, or the handler checks that itself.
	anyFreshness freshness = iota + 1
	// unlessBehind: the call is refused if this coordinator is known to be stuck behind the others. A
	// caller without a certificate cannot make coordinators ask each other. If there is no leader,
	// the entry that the call makes waits for one. After a start, this rule and the next refuse until
	// the log is applied.
	unlessBehind
	// unlessStale: the call is refused if this coordinator is known to be behind or hears of no
	// leader. That costs no message, but the answer may be a few seconds old.
	unlessStale
	// confirmed: after the call arrives, a leader confirms that this coordinator knows all that
	// anybody was told before.
	confirmed
	// command: as confirmed, but it waits for a leader as long as the entry that follows would.
	command
)

// calls has one row for every RPC, and for the protocols beside gRPC by their ALPN names. What is
// not in the table is refused.
var calls = map[string]callRule{
	cluster.ProtoRaft:   {byCoordinators, anyFreshness},
	cluster.ProtoGossip: {byCoordinators, anyFreshness},
	cluster.ProtoHTTP:   {readers, anyFreshness},

	choirv1.Enrolment_Enrol_FullMethodName: {byNodesOrAnonymous, unlessBehind},
	// an old state would not know who was revoked
	choirv1.Enrolment_Renew_FullMethodName: {byNodesOrAnonymous, unlessStale},
	choirv1.Enrolment_Join_FullMethodName:  {byAnonymous, unlessBehind},
	// it answers only what stays true, or nothing
	choirv1.Enrolment_Membership_FullMethodName: {byAnonymous, anyFreshness},

	// the root signed it
	choirv1.Restorations_Restoration_FullMethodName: {byAnonymous, anyFreshness},
	// majorities signed it
	choirv1.Rosters_CatchUp_FullMethodName: {byAnonymous, anyFreshness},

	choirv1.Withdrawals_Withdraw_FullMethodName: {byAnonymous, unlessBehind},

	choirv1.Nodes_Poll_FullMethodName:       {byNodes, unlessStale},
	choirv1.Nodes_Upload_FullMethodName:     {byNodes, unlessStale},
	choirv1.Nodes_GetOutcome_FullMethodName: {byNodes, unlessStale},
	// the id is the content's hash
	choirv1.Nodes_GetBlob_FullMethodName: {byNodes, anyFreshness},
	// a release never changes
	choirv1.Nodes_GetRelease_FullMethodName: {byNodes, anyFreshness},

	choirv1.Successions_Succeed_FullMethodName: {byNodes, command},
	// a majority signed it, and nodes notice an old one
	choirv1.Heads_Prove_FullMethodName: {byNodes, anyFreshness},

	choirv1.Masking_Exchange_FullMethodName: {byNodes, unlessStale},

	choirv1.Operators_CreateToken_FullMethodName: {byOperators, command},
	choirv1.Operators_SubmitJob_FullMethodName:   {byOperators, command},
	choirv1.Operators_GetJob_FullMethodName:      {readers, confirmed},
	choirv1.Operators_WatchJob_FullMethodName:    {readers, confirmed},
	choirv1.Operators_GetRelease_FullMethodName:  {readers, confirmed},
	choirv1.Operators_GetBlob_FullMethodName:     {byOperators, confirmed},
	// the handler asks for confirmation, and says if there is none
	choirv1.Operators_GetStatus_FullMethodName:          {readers, anyFreshness},
	choirv1.Operators_GetBundle_FullMethodName:          {readers, confirmed},
	choirv1.Operators_ListTokens_FullMethodName:         {byOperators, confirmed},
	choirv1.Operators_RevokeToken_FullMethodName:        {byOperators, command},
	choirv1.Operators_ListNodes_FullMethodName:          {readers, confirmed},
	choirv1.Operators_RevokeNode_FullMethodName:         {byOperators, command},
	choirv1.Operators_RevokePerson_FullMethodName:       {byOperators, command},
	choirv1.Operators_ListJoins_FullMethodName:          {byOperators, confirmed},
	choirv1.Operators_ApproveCoordinator_FullMethodName: {byOperators, command},
	choirv1.Operators_RemoveCoordinator_FullMethodName:  {byOperators, command},
	choirv1.Operators_ListCertificates_FullMethodName:   {byOperators, confirmed},
	choirv1.Operators_RotateRoot_FullMethodName:         {byOperators, command},
	choirv1.Operators_RenewCoordinator_FullMethodName:   {byOperators, command},
	choirv1.Operators_AdmitOfficer_FullMethodName:       {byOperators, command},
	choirv1.Operators_ListJobs_FullMethodName:           {readers, confirmed},
	choirv1.Operators_ControlJob_FullMethodName:         {byOperators, command},
	choirv1.Upkeep_DeleteJob_FullMethodName:             {byOperators, command},
	choirv1.Operators_ListReleases_FullMethodName:       {readers, confirmed},
	// the handler asks for confirmation, as GetStatus does
	choirv1.Upkeep_Backup_FullMethodName:        {byOperators, anyFreshness},
	choirv1.Upkeep_DeleteRelease_FullMethodName: {byOperators, command},

	choirv1.Rollouts_RollBack_FullMethodName: {byOperators, command},
	choirv1.Rollouts_Promote_FullMethodName:  {byOperators, command},
	choirv1.Rollouts_Push_FullMethodName:     {byOperators, command},

	choirv1.Encoders_Put_FullMethodName: {byOperators, command},

	choirv1.Officers_GetPolicy_FullMethodName: {readers, confirmed},
	choirv1.Officers_Decide_FullMethodName:    {byOfficers, command},

	choirv1.Monitoring_GetOverview_FullMethodName: {readers, confirmed},

	choirv1.Queries_Ask_FullMethodName:       {byOperators, command},
	choirv1.Queries_GetAnswer_FullMethodName: {byOperatorsOrOfficers, confirmed},

	choirv1.Lineage_Learnt_FullMethodName: {byNodes, confirmed},

	choirv1.Orders_Give_FullMethodName: {byOperatorsOrOfficers, command},
	choirv1.Orders_List_FullMethodName: {readers, confirmed},
	choirv1.Orders_Sync_FullMethodName: {byNodesOrAnonymous, unlessStale},

	choirv1.Peers_Propose_FullMethodName:   {byCoordinators, anyFreshness},
	choirv1.Peers_PutBlob_FullMethodName:   {byCoordinators, anyFreshness},
	choirv1.Peers_FetchBlob_FullMethodName: {byCoordinators, anyFreshness},
	choirv1.Peers_Presence_FullMethodName:  {byCoordinators, anyFreshness},
	choirv1.Peers_SignHead_FullMethodName:  {byCoordinators, anyFreshness},
	choirv1.Peers_Committed_FullMethodName: {byCoordinators, anyFreshness},

	choirv1.Relays_Relay_FullMethodName: {byCoordinators, anyFreshness},
}

// allowed reports whether the role may use the RPC or protocol.
func allowed(what string, role seal.Role) bool { return slices.Contains(calls[what].roles, role) }
