// Package modelcmd implements `choir model`, which lists, downloads, exports, pushes, rolls out and
// recalls releases, and compresses model files. [Command] defines the subcommands.
package modelcmd

// Command is `choir model`.
type Command struct {
	List     listCommand     `cmd:"" help:"List releases."`
	Show     showCommand     `cmd:"" help:"Show a release, its variants, and which releases the nodes serve."`
	Pull     pullCommand     `cmd:"" help:"Download a variant of a release."`
	Export   exportCommand   `cmd:"" help:"Export a model as safetensors, ONNX or C for other programs."`
	Push     pushCommand     `cmd:"" help:"Release a model that was trained elsewhere."`
	Compress compressCommand `cmd:"" help:"Quantise, prune and distil a model locally, and evaluate the results."`
	Promote  promoteCommand  `cmd:"" help:"Roll out a canary release to all nodes."`
	Release  releaseCommand  `cmd:"" help:"Serve a held release, although it failed the release gate."`
	Rollback rollbackCommand `cmd:"" help:"Roll nodes back to the model of an earlier release."`
	Recall   recallCommand   `cmd:"" help:"Make all nodes stop serving a release and destroy it."`
	Delete   deleteCommand   `cmd:"" help:"Delete the files of a release."`
	Describe describeCommand `cmd:"" help:"Show an architecture's layers, parameters, operations and size."`
}
