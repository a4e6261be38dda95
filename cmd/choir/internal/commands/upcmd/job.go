package upcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/view"
	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/rpc"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/state"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// stallTimeout is how long start-up waits for a step that makes no progress before it reports the
// stall.
const stallTimeout = 15 * time.Second

const progressInterval = 3 * time.Second // minimum time between progress lines

// readJob reads the job file and its schema. With a single node, minimum_cohort defaults to 1.
//
// Invalid privacy settings do not prevent an existing federation from starting. The federation can
// then keep serving predictions, and the user can pause its job.
func (j *folderJob) readJob(ctx context.Context) (err error) {
	path := j.folder.Path(j.file)
	adapt := func(spec *job.Description) {
		if j.hasSingleNode() {
			spec.MinimumCohort = 1
		}
		j.privacy = spec.Privacy
		if j.jobErr != nil {
			spec.Privacy, spec.Window = fedavg.Privacy{}, ""
		}
	}
	j.job, err = jobfile.ReadContext(ctx, path, jobfile.Overrides{Adapt: adapt}, j.t.Err)
	if err != nil && j.requiresProtection() && j.folder.Started() {
		j.jobErr = err
		j.job, err = jobfile.ReadContext(ctx, path, jobfile.Overrides{Adapt: adapt}, io.Discard)
	}
	if err != nil {
		return cmp.Or(j.jobErr, err)
	}
	if j.jobErr == nil {
		settings, err := jobspec.Settings(j.job.Spec)
		if err != nil {
			return err
		}
		// Use the job's resolved privacy settings. Unlike those in job.yaml, they include the
		// defaults, and an epsilon derived from the noise level.
		// A stored job keeps its privacy unit, so only a unit that the file names is required.
		settings.Privacy.User = j.privacy.User
		j.privacy = settings.Privacy
	}
	if j.job.SchemaFile == "" {
		return usererr.WithHint(fmt.Errorf("%s: the key schema is missing", path),
			"add the line schema: schema.yaml")
	}
	j.model = j.job.Spec.Model
	if j.schema, err = rowsfile.ReadTableSchema(j.job.SchemaFile); err != nil {
		return err
	}
	file, err := digestOf(path)
	if err != nil {
		return err
	}
	j.schemaDigest, err = digestOf(j.job.SchemaFile)
	j.jobOnDisk = appliedJob{j.job.Spec.Name,
		fmt.Sprint(file, " ", j.schemaDigest, " ", j.job.Spec.MinimumCohort)}
	return err
}

func (j *folderJob) hasSingleNode() bool {
	path := j.folder.Path(j.file)
	return len(j.shops) == 1 && len(j.shopsFile.Parties) == 0 && !j.state.Joined &&
		yamlfile.Position(path, "minimum_cohort") == path
}

// updateBeforeStart applies any edits in job.yaml to the submitted job before the nodes start, so
// that an overdue run uses the new settings.
//
// If the federation has several coordinators, updateBeforeStart does nothing, because it might have
// to wait for the other coordinators. Errors are ignored, because folderJob.apply later retries
// the job update and reports any error.
func (j *folderJob) updateBeforeStart(ctx context.Context) {
	if j.record.Job.Name != j.jobOnDisk.Name || j.record.Job == j.jobOnDisk {
		return
	}
	if known, err := client.Open(j.folder.Context()); err != nil || len(known.Addresses) > 1 {
		return
	}
	if f, err := j.operatorClient(ctx); err == nil {
		_ = j.applyJob(ctx, f)
	}
}

// apply is like applyJob, but its error names the job file.
func (j *folderJob) apply(ctx context.Context, f *client.Federation) error {
	if err := j.applyJob(ctx, f); err != nil {
		return fmt.Errorf("cannot apply %s: %w", j.folder.Path(j.file), err)
	}
	return nil
}

// follow waits until all local nodes serve the job's model or the user has to intervene. It returns
// a description of the job's status.
func (j *folderJob) follow(ctx context.Context, f *client.Federation) (string, error) {
	name, minCohort := j.job.Spec.Name, j.job.Spec.MinimumCohort
	last, since, lastPrinted, lastEmbeddingNote := "", time.Now(), time.Time{}, time.Time{}
	leftOut := func(s *choirv1.JobStatus) int {
		// A job with a text encoder excludes each node until that node has downloaded the encoder.
		// This is temporary, so do not count those nodes as excluded.
		if vectors.NeedsEncoder(j.schema) {
			return 0
		}
		return len(s.LeftOut)
	}
	for retried := false; ; {
		s, err := jobwatch.Get(ctx, f.Operators(), name, 1)
		if err != nil && status.Code(err) != codes.Unavailable {
			return "", client.JobError(name, err)
		}
		if now := describeStep(s); now != last {
			last, since = now, time.Now()
		}
		failed := s.GetState() == state.JobFailed || s.GetState() == state.JobResting && s.FailedRuns > 0
		switch {
		case s == nil:
		case len(j.nodesNotServing()) == 0:
			return describeJob(s), nil
		// The job had already failed when choir up started to follow it. Retry it once, because the
		// user may have fixed the cause since then.
		case failed && !retried && lastPrinted.IsZero() && !s.UpdatePending:
			retried = true
			j.printf("retrying job %s, which failed earlier: %s", name, reasonpb.Of(s))
			_, err := f.Operators().ControlJob(ctx,
				&choirv1.ControlJobRequest{Name: name, Action: state.ActionContinue})
			if err != nil {
				return "", withConfirmation(client.JobError(name, err), "choir job continue "+name)
			}
			since = time.Now()
		case failed && s.Release == 0 && (!lastPrinted.IsZero() || time.Since(since) > stallTimeout):
			return "", usererr.WithHint(fmt.Errorf("job %s: %s", name, reasonpb.Of(s)), "edit "+
				j.folder.Path(j.file)+" or correct the data, and run the same command again; "+
				j.folder.Path("logs")+" contains the logs")
		case awaitsEmbeddings(s):
			since = time.Now()
			if time.Since(lastEmbeddingNote) > progressInterval {
				lastEmbeddingNote = since
				j.printf("job %s %s", name, format.OneLine(reasonpb.Of(s).String()))
			}
		case s.State == state.JobPaused || s.State == state.JobStopped || s.Held > 0,
			s.Release == 0 && int(minCohort) > len(j.runningShops())-leftOut(s) && s.Reason != "" && !failed,
			!hasOpenRound(s) && time.Since(since) > stallTimeout:
			return describeJob(s), nil
		case hasOpenRound(s) && time.Since(lastPrinted) > progressInterval:
			lastPrinted = time.Now()
			j.printf("training %s: %s", name, last)
		}
		if err := pause.For(ctx, pollInterval); err != nil {
			return "", err
		}
	}
}

// applyJob submits the job, or updates it if its files have been edited.
func (j *folderJob) applyJob(ctx context.Context, f *client.Federation) error {
	if err := j.pauseWeakerJobs(ctx, f); err != nil {
		return err
	}
	if j.jobErr != nil {
		return j.invalidProtectionError()
	}
	name, before, now := j.jobOnDisk.Name, j.record.Job, j.jobOnDisk
	present, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
	switch {
	case status.Code(err) == codes.NotFound:
		// Record the digest of the job's files before submitting the job. Otherwise, after a crash
		// between the two steps, the next start would conclude that job.yaml had been edited.
		j.record.Job = now
		if err := j.saveState(); err != nil {
			return err
		}
		return j.submit(ctx, f, before.Name)
	case err != nil:
		return client.JobError(name, err)
	}
	gap, err := j.gapOf(present)
	switch {
	case err != nil:
		return err
	case gap.needsNewJob:
		return j.newJobError(gap)
	case now == before, present.Spec == nil && now.sameFiles(before):
		return nil
	}
	err = j.update(ctx, f, present)
	if err != nil && present.Spec.GetMinimumCohort() == 1 && j.job.Spec.MinimumCohort > 1 {
		err = cmp.Or(j.pauseIfSingle(ctx, f), err)
	}
	if err != nil && gap.what != "" {
		return usererr.WithHint(err, j.revertHint())
	} else if err != nil {
		return err
	}
	j.record.Job = now
	return j.saveState()
}

func (j *folderJob) submit(ctx context.Context, f *client.Federation, earlier string) error {
	name := j.job.Spec.Name
	if err := j.job.Submit(ctx, f, j.t.Err); err != nil {
		return withConfirmation(err, "choir job submit "+cli.ShellQuote(j.folder.Path(j.file)))
	}
	j.printf("submitted job %s", name)
	if j.hasSingleNode() {
		j.printf("there is only one shop, so the job uses minimum_cohort: 1; add more shops to %s, or "+
			"add machines with choir invite", shopsfile.Name)
	}
	if earlier != "" && earlier != name {
		j.printf("the previous job still exists; stop it with choir job stop %s", earlier)
	}
	return nil
}

func (j *folderJob) update(
	ctx context.Context, f *client.Federation, to *choirv1.JobStatus,
) error {
	if to.Spec == nil {
		return usererr.WithHint(fmt.Errorf("job %s is not a recurring job, so it cannot be updated",
			to.Name),
			fmt.Sprintf("to train from scratch, change the name in the job file, and set model: %s",
				j.model))
	}
	j.job.LocalNodes = j.shopNames()
	reply, err := j.job.Replace(ctx, f, to, false, false, j.t.Err)
	if err != nil {
		err = withConfirmation(err,
			"choir job update "+to.Name+" "+cli.ShellQuote(j.folder.Path(j.file)))
		return usererr.WithHint(err, cmp.Or(hintOf(err),
			fmt.Sprintf("undo the edit, or apply it manually by running choir job update %s %s with the "+
				"flags that the change needs",
				to.Name, j.file)))
	}
	for _, c := range reply.Update.GetImmediate() {
		j.printf("updated job %s: %s: %s", to.Name, c.Key, format.OneLine(c.How))
	}
	if len(reply.Update.GetChanges()) > 0 {
		j.printf("updated job %s; these changes apply from its next run:", to.Name)
	} else if to.Update != nil {
		j.printf("job %s keeps its settings; its pending update was withdrawn", to.Name)
	}
	for _, c := range reply.Update.GetChanges() {
		j.printf("  %s", format.OneLine(c.Key+": "+format.ShortDurations(c.How)))
	}
	// The changes apply from the job's next run, so print how to start that run early. Omit this
	// hint if the changes cannot take effect yet; the start-up summary then shows why.
	if reply.Update.GetWaits() == "" && len(reply.Update.GetChanges()) > 0 && j.canStartEarly() {
		j.printf("to start that run now, run choir job continue %s", to.Name)
	}
	return nil
}

// withConfirmation names the command that takes the flag in err's hint, which choir up lacks.
func withConfirmation(err error, command string) error {
	if rpc.Reason(err) != rpc.Unmasks && !errors.Is(err, jobfile.ErrUnconfirmed) {
		return err
	}
	return usererr.WithHint(err, hintOf(err)+" to "+command)
}

// canStartEarly reports whether `choir job continue` can start the job's next run early. Private
// and masked jobs always keep to their schedule.
func (j *folderJob) canStartEarly() bool {
	return j.job.Spec.EveryMs > 0 && !jobspec.Declare(j.job.Spec).Guarded()
}

// awaitsEmbeddings reports whether a job is waiting for nodes to fetch its encoder or encode their
// texts. This needs no intervention, but may take a long time.
func awaitsEmbeddings(s *choirv1.JobStatus) bool {
	return reasonpb.Of(s).Is(reasons.AwaitsEncoder)
}

// hasOpenRound reports whether a job has a round in progress.
func hasOpenRound(s *choirv1.JobStatus) bool {
	return slices.ContainsFunc(s.Rounds,
		func(r *choirv1.RoundStatus) bool { return r.State == "open" || r.State == "cut" })
}

// describeStep describes a job's current round, or its state if it has no rounds. s may be nil.
func describeStep(s *choirv1.JobStatus) string {
	rounds := s.GetRounds()
	if len(rounds) == 0 {
		return s.GetState()
	}
	r := rounds[len(rounds)-1]
	step := fmt.Sprintf("round %d", r.Round)
	if r.Attempt > 1 {
		step += fmt.Sprintf(", attempt %d", r.Attempt)
	}
	return step + " with " + format.Count(r.Invited, "node")
}

// describeJob describes a job's state, the time of its next run, and any excluded nodes.
func describeJob(s *choirv1.JobStatus) string {
	text := s.State
	if s.Reason != "" {
		text += " (" + reasonpb.Of(s).String() + ")"
	}
	if waits := s.Update.GetWaits(); waits != "" && !strings.Contains(text, waits) {
		text += "; the job update waits " + waits
	}
	next := time.UnixMilli(s.NextRunMs).UTC().Format("2006-01-02 15:04 MST")
	if s.NextRunMs > 0 && !strings.Contains(text, next) {
		text += "; next run at " + next
	}
	for _, n := range s.LeftOut[:min(len(s.LeftOut), view.MaxNamedNodes)] {
		text += "; " + n.Node + " is excluded: " + reasonpb.Of(n).String()
	}
	return format.OneLine(text)
}
