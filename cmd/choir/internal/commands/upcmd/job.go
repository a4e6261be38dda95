package upcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/view"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// stallTimeout is how long start-up waits for a step that makes no progress before it reports the
// stall.
const stallTimeout = 15 * time.Second

const progressInterval = 3 * time.Second // minimum time between progress lines

// readJob reads job.yaml and its schema. If there is only one shop, minimum_cohort defaults to 1.
//
// Invalid privacy settings do not prevent an existing federation from starting. The federation can
// then keep serving predictions, and the user can pause its job.
func (d *deployment) readJob(ctx context.Context) (err error) {
	path := d.folder.Path(shopsfile.Job)
	adapt := func(j *job.Description) {
		if d.hasSingleNode() {
			j.MinimumCohort = 1
		}
		d.privacy = j.Privacy
		if d.jobErr != nil {
			j.Privacy, j.Window = fedavg.Privacy{}, ""
		}
	}
	d.job, err = jobfile.ReadContext(ctx, path, jobfile.Overrides{Adapt: adapt}, d.t.Err)
	if err != nil && d.requiresProtection() && d.folder.Started() {
		d.jobErr = err
		d.job, err = jobfile.ReadContext(ctx, path, jobfile.Overrides{Adapt: adapt}, io.Discard)
	}
	if err != nil {
		return cmp.Or(d.jobErr, err)
	}
	if d.jobErr == nil {
		settings, err := jobspec.Settings(d.job.Spec)
		if err != nil {
			return err
		}
		// Use the job's resolved privacy settings. Unlike those in job.yaml, they include the
		// defaults, and an epsilon derived from the noise level.
		d.privacy = settings.Privacy
	}
	if d.job.SchemaFile == "" {
		return usererr.WithHint(fmt.Errorf("%s: the key schema is missing", path),
			"add the line schema: schema.yaml")
	}
	d.model = d.job.Spec.Model
	if d.schema, err = rowsfile.ReadTableSchema(d.job.SchemaFile); err != nil {
		return err
	}
	file, err := digestOf(path)
	if err != nil {
		return err
	}
	schema, err := digestOf(d.job.SchemaFile)
	d.jobOnDisk = appliedJob{d.job.Spec.Name,
		fmt.Sprint(file, " ", schema, " ", d.job.Spec.MinimumCohort)}
	return err
}

func (d *deployment) hasSingleNode() bool {
	path := d.folder.Path(shopsfile.Job)
	return len(d.shops) == 1 && yamlfile.Position(path, "minimum_cohort") == path
}

// updateBeforeStart applies any edits in job.yaml to the submitted job before the nodes start, so
// that an overdue run uses the new settings.
//
// If the federation has several coordinators, updateBeforeStart does nothing, because it might have
// to wait for the other coordinators. Errors are ignored, because deployment.train later retries
// the job update and reports any error.
func (d *deployment) updateBeforeStart(ctx context.Context) {
	if d.state.Job.Name != d.jobOnDisk.Name || d.state.Job == d.jobOnDisk {
		return
	}
	if known, err := client.Open(d.folder.Context()); err != nil || len(known.Addresses) > 1 {
		return
	}
	if f, err := d.operatorClient(ctx); err == nil {
		_ = d.applyJob(ctx, f)
	}
}

// train submits or updates the job from its file. It then follows the job until all nodes serve the
// model or the user has to intervene. It returns a description of the job's status.
func (d *deployment) train(ctx context.Context) (jobStatus string, err error) {
	f, err := d.operatorClient(ctx)
	if err != nil {
		return "", err
	}
	name, minCohort := d.job.Spec.Name, d.job.Spec.MinimumCohort
	if err := d.applyJob(ctx, f); err != nil {
		return "", fmt.Errorf("cannot apply %s: %w", d.folder.Path(shopsfile.Job), err)
	}
	last, since, lastPrinted, lastEmbeddingNote := "", time.Now(), time.Time{}, time.Time{}
	leftOut := func(s *choirv1.JobStatus) int {
		// A job with a text encoder excludes each node until that node has downloaded the encoder.
		// This is temporary, so do not count those nodes as excluded.
		if vectors.NeedsEncoder(d.schema) {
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
		case len(d.nodesNotServing()) == 0:
			return describeJob(s), nil
		// The job had already failed when choir up started to follow it. Retry it once, because the
		// user may have fixed the cause since then.
		case failed && !retried && lastPrinted.IsZero() && !s.UpdatePending:
			retried = true
			d.printf("retrying job %s, which failed earlier: %s", name, reasonpb.Of(s))
			_, err := f.Operators().ControlJob(ctx,
				&choirv1.ControlJobRequest{Name: name, Action: state.ActionContinue})
			if err != nil {
				return "", client.JobError(name, err)
			}
			since = time.Now()
		case failed && s.Release == 0 && (!lastPrinted.IsZero() || time.Since(since) > stallTimeout):
			return "", usererr.WithHint(fmt.Errorf("job %s: %s", name, reasonpb.Of(s)), "edit "+
				d.folder.Path(shopsfile.Job)+" or correct the data, and run the same command again; "+
				d.folder.Path("logs")+" contains the logs")
		case awaitsEmbeddings(s):
			since = time.Now()
			if time.Since(lastEmbeddingNote) > progressInterval {
				lastEmbeddingNote = since
				d.printf("job %s %s", name, format.OneLine(reasonpb.Of(s).String()))
			}
		case s.State == state.JobPaused || s.State == state.JobStopped,
			s.Release == 0 && int(minCohort) > len(d.runningShops())-leftOut(s) && s.Reason != "" && !failed,
			!hasOpenRound(s) && time.Since(since) > stallTimeout:
			return describeJob(s), nil
		case hasOpenRound(s) && time.Since(lastPrinted) > progressInterval:
			lastPrinted = time.Now()
			d.printf("training %s: %s", name, last)
		}
		if err := pause.For(ctx, pollInterval); err != nil {
			return "", err
		}
	}
}

// applyJob submits the job, or updates it if its files have been edited.
func (d *deployment) applyJob(ctx context.Context, f *client.Federation) error {
	if err := d.pauseWeakerJobs(ctx, f); err != nil {
		return err
	}
	if d.jobErr != nil {
		return d.invalidProtectionError()
	}
	name, before, now := d.jobOnDisk.Name, d.state.Job, d.jobOnDisk
	present, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
	switch {
	case status.Code(err) == codes.NotFound:
		// Record the digest of the job's files before submitting the job. Otherwise, after a crash
		// between the two steps, the next start would conclude that job.yaml had been edited.
		d.state.Job = now
		if err := d.saveState(); err != nil {
			return err
		}
		return d.submit(ctx, f, before.Name)
	case err != nil:
		return client.JobError(name, err)
	}
	gap, err := d.gapOf(present)
	switch {
	case err != nil:
		return err
	case gap.needsNewJob:
		return d.newJobError(gap)
	case now == before:
		return nil
	}
	err = d.update(ctx, f, present)
	if err != nil && gap.what != "" {
		return usererr.WithHint(err, d.revertHint())
	} else if err != nil {
		return err
	}
	d.state.Job = now
	return d.saveState()
}

func (d *deployment) submit(ctx context.Context, f *client.Federation, earlier string) error {
	name := d.job.Spec.Name
	if err := d.job.Submit(ctx, f, d.t.Err); err != nil {
		return err
	}
	d.printf("submitted job %s", name)
	if d.hasSingleNode() {
		d.printf("there is only one shop, so the job uses minimum_cohort: 1; add more shops to %s, or "+
			"add machines with choir invite", shopsfile.Name)
	}
	if earlier != "" && earlier != name {
		d.printf("the previous job still exists; stop it with choir job stop %s", earlier)
	}
	return nil
}

func (d *deployment) update(
	ctx context.Context, f *client.Federation, to *choirv1.JobStatus,
) error {
	if to.Spec == nil {
		return usererr.WithHint(fmt.Errorf("job %s is not a recurring job, so it cannot be updated",
			to.Name),
			fmt.Sprintf("to train from scratch, change the name in the job file, and set model: %s",
				d.model))
	}
	reply, err := d.job.Replace(ctx, f, to, false, false, d.t.Err)
	if err != nil {
		return usererr.WithHint(err, cmp.Or(hintOf(err),
			fmt.Sprintf("undo the edit, or apply it manually by running choir job update %s %s with the "+
				"flags that the change needs",
				to.Name, shopsfile.Job)))
	}
	if len(reply.Update.GetChanges()) > 0 {
		d.printf("updated job %s; these changes apply from its next run:", to.Name)
	}
	for _, c := range reply.Update.GetChanges() {
		d.printf("  %s", format.OneLine(c.Key+": "+format.ShortDurations(c.How)))
	}
	// The changes apply from the job's next run, so print how to start that run early. Omit this
	// hint if the changes cannot take effect yet; the start-up summary then shows why.
	if reply.Update.GetWaits() == "" && len(reply.Update.GetChanges()) > 0 && d.canStartEarly() {
		d.printf("to start that run now, run choir job continue %s", to.Name)
	}
	return nil
}

// canStartEarly reports whether `choir job continue` can start the job's next run early. Private
// and masked jobs always keep to their schedule.
func (d *deployment) canStartEarly() bool {
	return d.job.Spec.EveryMs > 0 && !jobspec.Declare(d.job.Spec).Guarded()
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
