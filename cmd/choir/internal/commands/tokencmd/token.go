// Package tokencmd is `choir token`: the secrets with which nodes and coordinators join a
// federation.
package tokencmd

// Command is `choir token`.
type Command struct {
	Create createCommand `cmd:"" help:"Make tokens for nodes or coordinators."`
	List   listCommand   `cmd:"" help:"List tokens and who used them."`
	Show   showCommand   `cmd:"" help:"Show a token and the nodes that joined with it."`
	Revoke revokeCommand `cmd:"" help:"Revoke a token. Nodes that have joined with it stay."`
}
