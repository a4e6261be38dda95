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
	byTokenCreators       = []seal.Role{seal.RoleOperator, seal.RoleEnroller}

	// readers lists the roles of human users. All of them may read the data that the console shows.
	readers = []seal.Role{seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor}
)

// freshness is the consistency level of a call: how certain a coordinator must be that its state is
// up to date before it responds.
type freshness int

const (
	// anyFreshness skips the check that this coordinator's state is up to date. It is for calls
	// that tolerate an outdated state, and for calls whose handler performs the check itself.
	anyFreshness freshness = iota + 1
	// unlessBehind rejects the call if this coordinator is known to lag behind the leader. It uses
	// the result of a periodic background check instead of contacting the leader. Anonymous callers
	// therefore cannot generate traffic between coordinators. If there is no leader, the call is
	// accepted, but any state change waits until a leader is elected.
	//
	// After a restart, both unlessBehind and unlessStale reject calls until the Raft log has been
	// replayed.
	unlessBehind
	// unlessStale rejects the call if this coordinator is known to lag behind or cannot reach a
	// leader. It uses the result of the last background check instead of contacting the leader, so
	// the response may be a few seconds out of date.
	unlessStale
	// confirmed is the consistency level that guarantees that the response reflects every change
	// committed before the call (a linearisable read). The coordinator requests the leader's commit
	// index, and applies the Raft log up to that index before it responds.
	confirmed
	// command is the consistency level for calls that change the replicated state. Like the
	// `confirmed` level, it first catches up with the leader. If there is no leader, it waits up to
	// cluster.CommitTimeout for an election.
	command
)

// calls holds the access rule for every RPC, keyed by method name. It also holds the rules for
// protocols other than gRPC, keyed by ALPN name. Anything that is not in the table is rejected.
var calls = map[string]callRule{
	cluster.ProtoRaft:   {byCoordinators, anyFreshness},
	cluster.ProtoGossip: {byCoordinators, anyFreshness},
	cluster.ProtoHTTP:   {readers, anyFreshness},

	choirv1.Enrolment_Enrol_FullMethodName: {byNodesOrAnonymous, unlessBehind},
	// Renewing a certificate requires a recent state. With an outdated state, this coordinator
	// might renew the certificate of a node that has just been revoked.
	choirv1.Enrolment_Renew_FullMethodName: {byNodesOrAnonymous, unlessStale},
	choirv1.Enrolment_Join_FullMethodName:  {byAnonymous, unlessBehind},
	// This call reports whether the caller has been removed from the federation. Removal is
	// permanent, so an outdated state can delay that report but cannot make it wrong.
	choirv1.Enrolment_Membership_FullMethodName: {byAnonymous, anyFreshness},

	// This call returns the record of the last restore from a backup. The record is signed by the
	// root key, so the caller can verify it whichever coordinator sends it.
	choirv1.Restorations_Restoration_FullMethodName: {byAnonymous, anyFreshness},
	// This call returns rosters, each signed by a majority of the coordinators. The caller can
	// verify them, so this coordinator does not have to be up to date.
	choirv1.Rosters_CatchUp_FullMethodName: {byAnonymous, anyFreshness},

	choirv1.Withdrawals_Withdraw_FullMethodName: {byAnonymous, unlessBehind},
	choirv1.Moves_Finish_FullMethodName:         {byAnonymous, unlessBehind},

	choirv1.Nodes_Poll_FullMethodName:       {byNodes, unlessStale},
	choirv1.Nodes_Upload_FullMethodName:     {byNodes, unlessStale},
	choirv1.Nodes_GetOutcome_FullMethodName: {byNodes, unlessStale},
	// A blob's ID is the hash of its content, so a blob cannot be out of date.
	choirv1.Nodes_GetBlob_FullMethodName: {byNodes, anyFreshness},
	// A published release never changes, so this coordinator does not have to be up to date to
	// return one.
	choirv1.Nodes_GetRelease_FullMethodName: {byNodes, anyFreshness},

	choirv1.Successions_Succeed_FullMethodName: {byNodes, command},
	choirv1.Replacements_List_FullMethodName:   {byNodes, confirmed},
	// This coordinator does not have to be up to date to return a log head. A majority of the
	// coordinators has signed the head, and nodes can detect that a head is outdated.
	choirv1.Heads_Prove_FullMethodName: {byNodes, anyFreshness},

	choirv1.Masking_Exchange_FullMethodName: {byNodes, unlessStale},

	choirv1.Operators_CreateToken_FullMethodName: {byTokenCreators, command},
	choirv1.Operators_SubmitJob_FullMethodName:   {byOperators, command},
	choirv1.Operators_GetJob_FullMethodName:      {readers, confirmed},
	choirv1.Operators_WatchJob_FullMethodName:    {readers, confirmed},
	choirv1.Operators_GetRelease_FullMethodName:  {readers, confirmed},
	choirv1.Operators_GetBlob_FullMethodName:     {byOperators, confirmed},
	// GetStatus must be able to report that there is no leader, so the call must not be rejected
	// here. Its handler does its own check that the state is up to date.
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
	// An operator can force a backup when there is no leader, so the call must not be rejected
	// here. The Backup handler does its own check that the state is up to date.
	choirv1.Upkeep_Backup_FullMethodName:        {byOperators, anyFreshness},
	choirv1.Upkeep_DeleteRelease_FullMethodName: {byOperators, command},

	choirv1.Rollouts_RollBack_FullMethodName: {byOperators, command},
	choirv1.Rollouts_Promote_FullMethodName:  {byOperators, command},
	choirv1.Rollouts_Push_FullMethodName:     {byOperators, command},

	choirv1.Encoders_Put_FullMethodName: {byOperators, command},

	choirv1.Officers_GetPolicy_FullMethodName: {readers, confirmed},
	choirv1.Officers_Decide_FullMethodName:    {byOfficers, command},

	choirv1.Monitoring_GetOverview_FullMethodName: {readers, confirmed},

	choirv1.TableOffers_List_FullMethodName: {byNodes, confirmed},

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
