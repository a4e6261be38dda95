// Package modelcmd is `choir model`: it lists, fetches, exports, pushes, rolls out and recalls
// releases, and compresses model files.
package modelcmd

// Command is `choir model`.
type Command struct {
	List     listCommand     `cmd:"" help:"List releases."`
	Show     showCommand     `cmd:"" help:"Show a release, its variants, and what nodes serve."`
	Pull     pullCommand     `cmd:"" help:"Fetch a variant of a release."`
	Export   exportCommand   `cmd:"" help:"Write a model as safetensors or ONNX, for other programs."`
	Push     pushCommand     `cmd:"" help:"Release a model that was trained elsewhere."`
	Compress compressCommand `cmd:"" help:"Make and measure a model's small variants, without a cluster."`
	Promote  promoteCommand  `cmd:"" help:"Give a release to all nodes that some of them got first."`
	Rollback rollbackCommand `cmd:"" help:"Give nodes an earlier release's model again."`
	Recall   recallCommand   `cmd:"" help:"Make all nodes stop serving a release and destroy it."`
	Delete   deleteCommand   `cmd:"" help:"Delete the files of a release."`
	Describe describeCommand `cmd:"" help:"Show an architecture's layers, parameters, operations and size."`
}
