package coordinator

import choirv1 "choir.example/proto/choir/v1"

// freshness is how sure a coordinator must be that it is up to date before it answers a call.
type freshness int

const (
	// asIs: the answer does not depend on being up to date, or the handler checks that itself.
	asIs freshness = iota + 1
	// unlessBehind: the call is refused if this coordinator is known to be stuck behind the others. A
	// caller without a certificate cannot make coordinators ask each other. If there is no leader, the
	// entry that the call makes waits for one.
	unlessBehind
	// unlessDoubted: the call is refused if this coordinator is known to be behind or hears of no
	// leader. That costs no message, but the answer may be a few seconds old.
	unlessDoubted
	// confirmed: after the call arrives, a leader confirms that this coordinator knows all that
	// anybody was told before.
	confirmed
	// command: as confirmed, but it waits for a leader as long as the entry that follows would.
	command
)

// freshnessOf is the one table of how fresh the answer to each RPC is; roles says who may call it.
var freshnessOf = map[string]freshness{
	choirv1.Enrolment_Enrol_FullMethodName: unlessBehind,
	// an old state would not know who was revoked
	choirv1.Enrolment_Renew_FullMethodName: unlessDoubted,
	choirv1.Enrolment_Join_FullMethodName:  unlessBehind,

	choirv1.Enrolment_Membership_FullMethodName: asIs, // it answers only what stays true, or nothing

	choirv1.Restorations_Restoration_FullMethodName: asIs, // the root signed it
	choirv1.Rosters_CatchUp_FullMethodName:          asIs, // majorities signed it

	choirv1.Withdrawals_Withdraw_FullMethodName: unlessBehind,

	choirv1.Nodes_Poll_FullMethodName:       unlessDoubted,
	choirv1.Nodes_Upload_FullMethodName:     unlessDoubted,
	choirv1.Nodes_GetOutcome_FullMethodName: unlessDoubted,
	choirv1.Nodes_GetBlob_FullMethodName:    asIs, // the id is the content's hash
	choirv1.Nodes_GetRelease_FullMethodName: asIs, // a release never changes

	choirv1.Successions_Succeed_FullMethodName: command,
	choirv1.Heads_Prove_FullMethodName:         asIs, // a majority signed it, and nodes notice an old one

	choirv1.Masking_Exchange_FullMethodName: unlessDoubted,

	choirv1.Operators_CreateToken_FullMethodName: command,
	choirv1.Operators_SubmitJob_FullMethodName:   command,
	choirv1.Operators_GetJob_FullMethodName:      confirmed,
	choirv1.Operators_WatchJob_FullMethodName:    confirmed,
	choirv1.Operators_GetRelease_FullMethodName:  confirmed,
	choirv1.Operators_GetBlob_FullMethodName:     confirmed,
	// the handler asks for confirmation, and says if there is none
	choirv1.Operators_GetStatus_FullMethodName:          asIs,
	choirv1.Operators_GetBundle_FullMethodName:          confirmed,
	choirv1.Operators_ListTokens_FullMethodName:         confirmed,
	choirv1.Operators_RevokeToken_FullMethodName:        command,
	choirv1.Operators_ListNodes_FullMethodName:          confirmed,
	choirv1.Operators_RevokeNode_FullMethodName:         command,
	choirv1.Operators_RevokePerson_FullMethodName:       command,
	choirv1.Operators_ListJoins_FullMethodName:          confirmed,
	choirv1.Operators_ApproveCoordinator_FullMethodName: command,
	choirv1.Operators_RemoveCoordinator_FullMethodName:  command,
	choirv1.Operators_ListJobs_FullMethodName:           confirmed,
	choirv1.Operators_ControlJob_FullMethodName:         command,
	choirv1.Upkeep_DeleteJob_FullMethodName:             command,
	choirv1.Operators_ListReleases_FullMethodName:       confirmed,
	choirv1.Upkeep_Backup_FullMethodName:                asIs, // like GetStatus
	choirv1.Upkeep_DeleteRelease_FullMethodName:         command,
	choirv1.Operators_ListCertificates_FullMethodName:   confirmed,
	choirv1.Operators_RotateRoot_FullMethodName:         command,
	choirv1.Operators_RenewCoordinator_FullMethodName:   command,
	choirv1.Operators_AdmitOfficer_FullMethodName:       command,

	choirv1.Officers_GetPolicy_FullMethodName: confirmed,
	choirv1.Officers_Decide_FullMethodName:    command,

	choirv1.Lineage_Learnt_FullMethodName: confirmed,

	choirv1.Orders_Give_FullMethodName: command,
	choirv1.Orders_List_FullMethodName: confirmed,
	choirv1.Orders_Sync_FullMethodName: unlessDoubted,

	choirv1.Rollouts_RollBack_FullMethodName: command,
	choirv1.Rollouts_Promote_FullMethodName:  command,
	choirv1.Rollouts_Push_FullMethodName:     command,

	choirv1.Peers_Propose_FullMethodName:   asIs,
	choirv1.Peers_PutBlob_FullMethodName:   asIs,
	choirv1.Peers_FetchBlob_FullMethodName: asIs,
	choirv1.Peers_Presence_FullMethodName:  asIs,
	choirv1.Peers_SignHead_FullMethodName:  asIs,
	choirv1.Peers_Committed_FullMethodName: asIs,

	choirv1.Relays_Relay_FullMethodName: asIs,
}
