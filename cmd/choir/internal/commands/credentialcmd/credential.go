// Package credentialcmd implements `choir credential`, which manages the keys and certificates of
// operators, officers and auditors.
package credentialcmd

// Command implements `choir credential`.
type Command struct {
	Create  createCommand  `cmd:"" help:"Create a credential for an operator, officer, auditor or enroller, using the root key."`
	Request requestCommand `cmd:"" help:"Generate your own key and a certificate request."`
	Install installCommand `cmd:"" help:"Install the certificate that was issued for your request."`
	List    listCommand    `cmd:"" help:"List your credential and those issued from this context."`
	Revoke  revokeCommand  `cmd:"" help:"Revoke a user's certificate."`
}
