// Package auditcmd is `choir audit`: it lists, traces, exports and verifies the audit log. Every
// command verifies the log before it prints anything from it.
package auditcmd

// Command is `choir audit`.
type Command struct {
	Log    logCommand    `cmd:"" help:"List who did what, and when."`
	Rounds roundsCommand `cmd:"" help:"List the rounds in the audit log."`
	Show   showCommand   `cmd:"" help:"Show the records of a round."`
	Trace  traceCommand  `cmd:"" help:"Lead from a prediction, a release or a node to rounds, terms, approvals and epsilon."`
	Export exportCommand `cmd:"" help:"Write the audit log to a bundle."`
	Report reportCommand `cmd:"" help:"Write a page about jobs, approvals and privacy spent in a period."`
	Verify verifyCommand `cmd:"" help:"Check a bundle offline, trusting nothing but the root's fingerprint."`
}
