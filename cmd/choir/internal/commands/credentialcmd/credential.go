// Package credentialcmd is `choir credential`: the keys and certificates of operators, officers and
// auditors.
package credentialcmd

// Command is `choir credential`.
type Command struct {
	Create  createCommand  `cmd:"" help:"Make a credential for an operator, officer or auditor, with the root key."`
	Request requestCommand `cmd:"" help:"Make your own key and a request for its certificate."`
	Install installCommand `cmd:"" help:"Install the certificate for your request in your context."`
	List    listCommand    `cmd:"" help:"List your credential and those issued from this context."`
	Revoke  revokeCommand  `cmd:"" help:"Revoke a person's certificate."`
}
