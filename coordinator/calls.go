package coordinator

import (
	"slices"

	"choir.example/coordinator/internal/cluster"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// callRule defines which roles may make a call, and how up to date the coordinator must be to serve
// it.
type callRule struct {
	roles []seal.Role
	fresh freshness
}

// Sets of roles that may make a call. RoleNone is a caller without a client certificate.
var (
	byCoordinators        = []seal.Role{seal.RoleCoordinator}
	byNodesOrAnonymous    = []seal.Role{seal.RoleNone, seal.RoleNode}
	byAnonymous           = []seal.Role{seal.RoleNone}
	byNodes               = []seal.Role{seal.RoleNode}
	byOperators           = []seal.Role{seal.RoleOperator}
	byOfficers            = []seal.Role{seal.RoleOfficer}
	byOperatorsOrOfficers = []seal.Role{seal.RoleOperator, seal.RoleOfficer}

	// readers lists the roles of human users. All of them may read the data that the console shows.
	readers = []seal.Role{seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor}
)

// freshness is the consistency level of a call: how certain a coordinator must be that its state is
// up to date before it responds.
type freshness int

const (
	// anyFreshness means that the response does not depend on an up-to-date state, or that the
	// handler does its own check.
	anyFreshness freshness = iota + 1
	// unlessBehind rejects the call if this coordinator is known to lag behind the others. The
	// check sends no message, so a caller without a certificate cannot cause traffic between
	// coordinators. If there is no leader, the call is accepted, and any log entry that it proposes
	// waits until a leader is elected.
	//
	// After a restart, both unlessBehind and unlessStale reject calls until the log has been
	// replayed.
	unlessBehind
	// unlessStale rejects the call if this coordinator is known to lag behind or cannot reach a
	// leader. The check sends no message, but the response may be a few seconds out of date.
	unlessStale
	// confirmed makes the call a linearisable read: after the call arrives, the leader confirms
	// that this coordinator has applied every entry committed so far.
	confirmed
	// command is the level for calls that propose a log entry. It is like the confirmed level, but
	// if there is no leader, it waits for an election for as long as a commit would.
	command
)

// calls holds the access rule for every RPC, keyed by method name. It also holds the rules for
// protocols other than gRPC, keyed by ALPN name. Anything that is not in the table is rejected.
var calls = map[string]callRule{
	cluster.ProtoRaft:   {byCoordinators, anyFreshness},
	cluster.ProtoGossip: {byCoordinators, anyFreshness},
	cluster.ProtoHTTP:   {readers, anyFreshness},

	choirv1.Enrolment_Enrol_FullMethodName: {byNodesOrAnonymous, unlessBehind},
	// A stale state might lack recent revocations.
	choirv1.Enrolment_Renew_FullMethodName: {byNodesOrAnonymous, unlessStale},
	choirv1.Enrolment_Join_FullMethodName:  {byAnonymous, unlessBehind},
	// A stale state is harmless: the response is either inconclusive or reports that a membership
	// has permanently ended.
	choirv1.Enrolment_Membership_FullMethodName: {byAnonymous, anyFreshness},

	// The caller can verify the response, which is signed by the root key.
	choirv1.Restorations_Restoration_FullMethodName: {byAnonymous, anyFreshness},
	// The caller can verify each roster in the response, which is signed by a majority of the
	// coordinators.
	choirv1.Rosters_CatchUp_FullMethodName: {byAnonymous, anyFreshness},

	choirv1.Withdrawals_Withdraw_FullMethodName: {byAnonymous, unlessBehind},

	choirv1.Nodes_Poll_FullMethodName:       {byNodes, unlessStale},
	choirv1.Nodes_Upload_FullMethodName:     {byNodes, unlessStale},
	choirv1.Nodes_GetOutcome_FullMethodName: {byNodes, unlessStale},
	// A blob's ID is the hash of its content, so a blob cannot be out of date.
	choirv1.Nodes_GetBlob_FullMethodName: {byNodes, anyFreshness},
	// A release never changes.
	choirv1.Nodes_GetRelease_FullMethodName: {byNodes, anyFreshness},

	choirv1.Successions_Succeed_FullMethodName: {byNodes, command},
	// A majority has signed the log head, and nodes detect an outdated one.
	choirv1.Heads_Prove_FullMethodName: {byNodes, anyFreshness},

	choirv1.Masking_Exchange_FullMethodName: {byNodes, unlessStale},

	choirv1.Operators_CreateToken_FullMethodName: {byOperators, command},
	choirv1.Operators_SubmitJob_FullMethodName:   {byOperators, command},
	choirv1.Operators_GetJob_FullMethodName:      {readers, confirmed},
	choirv1.Operators_WatchJob_FullMethodName:    {readers, confirmed},
	choirv1.Operators_GetRelease_FullMethodName:  {readers, confirmed},
	choirv1.Operators_GetBlob_FullMethodName:     {byOperators, confirmed},
	// The handler requests the leader's confirmation itself, and reports if that fails.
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
	// Like GetStatus, the handler requests the leader's confirmation itself.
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
