package coordinator

import (
	"slices"

	"choir.example/coordinator/internal/cluster"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// readers are the roles of people. All of them may read what the console shows.
var readers = []seal.Role{seal.RoleOperator, seal.RoleOfficer, seal.RoleAuditor}

// roles says who may call what: every RPC, and the protocols beside gRPC by their ALPN names.
// RoleNone is a caller without a client certificate. What is not in the table is refused.
var roles = map[string][]seal.Role{
	cluster.ProtoRaft:   {seal.RoleCoordinator},
	cluster.ProtoGossip: {seal.RoleCoordinator},
	cluster.ProtoHTTP:   readers,

	choirv1.Enrolment_Enrol_FullMethodName:      {seal.RoleNone, seal.RoleNode},
	choirv1.Enrolment_Renew_FullMethodName:      {seal.RoleNone, seal.RoleNode},
	choirv1.Enrolment_Join_FullMethodName:       {seal.RoleNone},
	choirv1.Enrolment_Membership_FullMethodName: {seal.RoleNone},

	choirv1.Restorations_Restoration_FullMethodName: {seal.RoleNone},
	choirv1.Rosters_CatchUp_FullMethodName:          {seal.RoleNone},

	choirv1.Withdrawals_Withdraw_FullMethodName: {seal.RoleNone},

	choirv1.Nodes_Poll_FullMethodName:       {seal.RoleNode},
	choirv1.Nodes_Upload_FullMethodName:     {seal.RoleNode},
	choirv1.Nodes_GetOutcome_FullMethodName: {seal.RoleNode},
	choirv1.Nodes_GetBlob_FullMethodName:    {seal.RoleNode},
	choirv1.Nodes_GetRelease_FullMethodName: {seal.RoleNode},

	choirv1.Successions_Succeed_FullMethodName: {seal.RoleNode},
	choirv1.Heads_Prove_FullMethodName:         {seal.RoleNode},

	choirv1.Masking_Exchange_FullMethodName: {seal.RoleNode},

	choirv1.Operators_CreateToken_FullMethodName:        {seal.RoleOperator},
	choirv1.Operators_SubmitJob_FullMethodName:          {seal.RoleOperator},
	choirv1.Operators_GetJob_FullMethodName:             readers,
	choirv1.Operators_WatchJob_FullMethodName:           readers,
	choirv1.Operators_GetRelease_FullMethodName:         readers,
	choirv1.Operators_GetBlob_FullMethodName:            {seal.RoleOperator},
	choirv1.Operators_GetStatus_FullMethodName:          readers,
	choirv1.Operators_GetBundle_FullMethodName:          readers,
	choirv1.Operators_ListTokens_FullMethodName:         {seal.RoleOperator},
	choirv1.Operators_RevokeToken_FullMethodName:        {seal.RoleOperator},
	choirv1.Operators_ListNodes_FullMethodName:          readers,
	choirv1.Operators_RevokeNode_FullMethodName:         {seal.RoleOperator},
	choirv1.Operators_RevokePerson_FullMethodName:       {seal.RoleOperator},
	choirv1.Operators_ListJoins_FullMethodName:          {seal.RoleOperator},
	choirv1.Operators_ApproveCoordinator_FullMethodName: {seal.RoleOperator},
	choirv1.Operators_RemoveCoordinator_FullMethodName:  {seal.RoleOperator},
	choirv1.Operators_ListCertificates_FullMethodName:   {seal.RoleOperator},
	choirv1.Operators_RotateRoot_FullMethodName:         {seal.RoleOperator},
	choirv1.Operators_RenewCoordinator_FullMethodName:   {seal.RoleOperator},
	choirv1.Operators_AdmitOfficer_FullMethodName:       {seal.RoleOperator},
	choirv1.Operators_ListJobs_FullMethodName:           readers,
	choirv1.Operators_ControlJob_FullMethodName:         {seal.RoleOperator},
	choirv1.Upkeep_DeleteJob_FullMethodName:             {seal.RoleOperator},
	choirv1.Operators_ListReleases_FullMethodName:       readers,
	choirv1.Upkeep_Backup_FullMethodName:                {seal.RoleOperator},
	choirv1.Upkeep_DeleteRelease_FullMethodName:         {seal.RoleOperator},

	choirv1.Rollouts_RollBack_FullMethodName: {seal.RoleOperator},
	choirv1.Rollouts_Promote_FullMethodName:  {seal.RoleOperator},
	choirv1.Rollouts_Push_FullMethodName:     {seal.RoleOperator},

	choirv1.Officers_GetPolicy_FullMethodName: readers,
	choirv1.Officers_Decide_FullMethodName:    {seal.RoleOfficer},

	choirv1.Lineage_Learnt_FullMethodName: {seal.RoleNode},

	choirv1.Orders_Give_FullMethodName: {seal.RoleOperator, seal.RoleOfficer},
	choirv1.Orders_List_FullMethodName: readers,
	choirv1.Orders_Sync_FullMethodName: {seal.RoleNone, seal.RoleNode},

	choirv1.Peers_Propose_FullMethodName:   {seal.RoleCoordinator},
	choirv1.Peers_PutBlob_FullMethodName:   {seal.RoleCoordinator},
	choirv1.Peers_FetchBlob_FullMethodName: {seal.RoleCoordinator},
	choirv1.Peers_Presence_FullMethodName:  {seal.RoleCoordinator},
	choirv1.Peers_SignHead_FullMethodName:  {seal.RoleCoordinator},
	choirv1.Peers_Committed_FullMethodName: {seal.RoleCoordinator},

	choirv1.Relays_Relay_FullMethodName: {seal.RoleCoordinator},
}

// allowed reports whether the role may use the RPC or protocol.
func allowed(what string, role seal.Role) bool { return slices.Contains(roles[what], role) }
