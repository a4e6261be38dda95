// Package clustercmd implements `choir cluster`, which manages a federation's coordinators, nodes,
// privacy policy, root key and backups.
package clustercmd

import "choir.example/coordinator"

// Command implements `choir cluster`.
type Command struct {
	Status  statusCommand  `cmd:"" help:"Show the leader and the state of each coordinator."`
	Joins   joinsCommand   `cmd:"" help:"List join requests from new coordinators."`
	Approve approveCommand `cmd:"" help:"Approve a coordinator's join request, using the root key."`
	Remove  removeCommand  `cmd:"" help:"Remove a coordinator."`
	Nodes   nodesCommand   `cmd:"" help:"List nodes with their labels, state and privacy spending."`
	Revoke  revokeCommand  `cmd:"" help:"Revoke a node."`
	Policy  policyCommand  `cmd:"" help:"Show the privacy policy, or change it as a privacy officer."`
	Renew   renewCommand   `cmd:"" help:"Renew a coordinator's certificates, using the root key."`

	Backup  backupCommand  `cmd:"" help:"Back up the cluster's state to an encrypted file."`
	Restore restoreCommand `cmd:"" help:"Restore the federation from a backup after losing all coordinators."`

	VerifyBackup verifyBackupCommand `cmd:"" help:"Verify a backup. The root key is not needed."`

	RotateRoot rotateRootCommand `cmd:"" help:"Replace the root key."`
}

// coordinatorCertLifetime is how long a coordinator's certificate is valid.
const coordinatorCertLifetime = coordinator.CertificateLife
