// Package jobcmd is `choir job`: it submits, follows, controls and approves training jobs. Package
// jobfile reads their files.
package jobcmd

// Command is `choir job`.
type Command struct {
	Submit   submitCommand   `cmd:"" help:"Submit a job from a file."`
	Update   updateCommand   `cmd:"" help:"Give a recurring job a grown schema or other settings."`
	List     listCommand     `cmd:"" help:"List jobs."`
	Show     showCommand     `cmd:"" help:"Show a job and its rounds."`
	Watch    WatchCommand    `cmd:"" help:"Follow a job until it ends."`
	Model    modelCommand    `cmd:"" help:"Fetch the model of a round."`
	Stop     stopCommand     `cmd:"" help:"Stop a job after the current round."`
	Pause    pauseCommand    `cmd:"" help:"Pause a job after the current round."`
	Resume   resumeCommand   `cmd:"" help:"Resume a paused job."`
	Continue continueCommand `cmd:"" help:"Train more rounds, or begin a recurring job's next run now."`
	Regroup  regroupCommand  `cmd:"" help:"Give the nodes of a masked job new fixed sets. This can reveal single nodes."`
	Approve  approveCommand  `cmd:"" help:"Approve a job, as an officer."`
	Halt     haltCommand     `cmd:"" help:"Halt a job, as an officer."`
	Keep     keepCommand     `cmd:"" help:"Set how many past models a job keeps."`
	Delete   deleteCommand   `cmd:"" help:"Delete a job that has ended, and its models."`
}
