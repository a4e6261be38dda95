// Package tokencmd implements `choir token`, which manages the secret tokens that nodes and
// coordinators use to join a federation.
package tokencmd

// Command groups the subcommands of `choir token`.
type Command struct {
	Create createCommand `cmd:"" help:"Create join tokens for nodes, devices or coordinators."`
	List   listCommand   `cmd:"" help:"List tokens and who used them."`
	Show   showCommand   `cmd:"" help:"Show a token and the nodes that joined with it."`
	Revoke revokeCommand `cmd:"" help:"Revoke a token. Nodes that already joined with it remain members."`
}
