// Package jobcmd implements `choir job`, which submits, monitors, controls and approves training
// jobs. Package jobfile reads the job files.
package jobcmd

// Command implements `choir job`.
type Command struct {
	Submit   submitCommand   `cmd:"" help:"Submit a job from a file."`
	Update   updateCommand   `cmd:"" help:"Update a recurring job with an extended schema or new settings."`
	List     listCommand     `cmd:"" help:"List jobs."`
	Show     showCommand     `cmd:"" help:"Show a job and its rounds."`
	Watch    WatchCommand    `cmd:"" help:"Follow a job's progress until it ends."`
	Model    modelCommand    `cmd:"" help:"Download the model of a round."`
	Stop     stopCommand     `cmd:"" help:"Stop a job after the current round."`
	Pause    pauseCommand    `cmd:"" help:"Pause a job after the current round."`
	Resume   resumeCommand   `cmd:"" help:"Resume a paused job."`
	Continue continueCommand `cmd:"" help:"Train more rounds, or start a recurring job's next run now."`
	Restart  restartCommand  `cmd:"" help:"Train a recurring job from scratch with new statistics."`
	Regroup  regroupCommand  `cmd:"" help:"Assign the nodes of masked jobs to new fixed sets. This can reveal data of individual nodes."`
	Approve  approveCommand  `cmd:"" help:"Approve a job, as a privacy officer."`
	Halt     haltCommand     `cmd:"" help:"Halt a job, as a privacy officer."`
	Keep     keepCommand     `cmd:"" help:"Set how many past models a job keeps."`
	Delete   deleteCommand   `cmd:"" help:"Delete a job that has ended, and its models."`
}
