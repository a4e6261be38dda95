// Package auditcmd implements `choir audit`, which lists, traces, exports and verifies the audit
// log. Every subcommand verifies the log before printing anything from it.
package auditcmd

// Command implements `choir audit`.
type Command struct {
	Log    logCommand    `cmd:"" help:"List the actions that users took, and when."`
	Rounds roundsCommand `cmd:"" help:"List the rounds in the audit log."`
	Show   showCommand   `cmd:"" help:"Show the audit records of a round."`
	Trace  traceCommand  `cmd:"" help:"Trace a prediction, release or node back to its rounds, job terms, approvals and epsilon."`
	Export exportCommand `cmd:"" help:"Export the audit log as an audit bundle."`
	Report reportCommand `cmd:"" help:"Write an HTML report on jobs, approvals and privacy budget spent in a period."`
	Verify verifyCommand `cmd:"" help:"Verify an audit bundle offline, trusting only the root fingerprint."`
}
