// Package clustercmd is `choir cluster`: a federation's members, its privacy policy, its root key
// and its backups.
package clustercmd

import "choir.example/coordinator"

// Command is `choir cluster`.
type Command struct {
	Status  statusCommand  `cmd:"" help:"Show the leader and the state of each coordinator."`
	Joins   joinsCommand   `cmd:"" help:"List coordinators that ask to join."`
	Approve approveCommand `cmd:"" help:"Admit a coordinator that asks to join, with the root key."`
	Remove  removeCommand  `cmd:"" help:"Remove a coordinator."`
	Nodes   nodesCommand   `cmd:"" help:"List nodes with their labels, state and charged rounds."`
	Revoke  revokeCommand  `cmd:"" help:"Revoke a node."`
	Policy  policyCommand  `cmd:"" help:"Show the privacy policy, or set it as an officer."`
	Renew   renewCommand   `cmd:"" help:"Renew a coordinator's certificates, with the root key."`

	Backup  backupCommand  `cmd:"" help:"Write the cluster's state to an encrypted file."`
	Restore restoreCommand `cmd:"" help:"Restore the federation from a backup when all coordinators are lost."`

	VerifyBackup verifyBackupCommand `cmd:"" help:"Check a backup, without the root key."`

	RotateRoot rotateRootCommand `cmd:"" help:"Replace the root key."`
}

// coordinatorCertLifetime is how long a coordinator's certificate is valid.
const coordinatorCertLifetime = coordinator.CertificateLife
