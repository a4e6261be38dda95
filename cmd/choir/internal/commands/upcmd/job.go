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

// patience is how long a start waits for something that makes no progress, before it says so.
const patience = 15 * time.Second

const tellAgain = 3 * time.Second // between lines of progress

// readJob reads job.yaml and its schema. A single shop trains alone, unless the file forbids that.
// If only the file's protection is invalid, a federation that exists starts all the same, so that
// it serves and its job can be paused.
func (ch *chain) readJob(ctx context.Context) (err error) {
	path := ch.folder.Path(shopsfile.Job)
	adapt := func(j *job.Description) {
		if ch.trainsAlone() {
			j.MinimumCohort = 1
		}
		ch.privacy = j.Privacy
		if ch.invalid != nil {
			j.Privacy, j.Window = fedavg.Privacy{}, ""
		}
	}
	ch.job, err = jobfile.ReadContext(ctx, path, jobfile.Overrides{Adapt: adapt}, ch.t.Err)
	if err != nil && ch.asksForProtection() && ch.folder.Started() {
		ch.invalid = err
		ch.job, err = jobfile.ReadContext(ctx, path, jobfile.Overrides{Adapt: adapt}, io.Discard)
	}
	if err != nil {
		return cmp.Or(ch.invalid, err)
	}
	if ch.invalid == nil {
		settings, err := jobspec.Settings(ch.job.Spec)
		if err != nil {
			return err
		}
		ch.privacy = settings.Privacy // with its defaults, and the epsilon of its noise
	}
	if ch.job.SchemaFile == "" {
		return usererr.WithHint(fmt.Errorf("%s: schema is missing", path), "write schema: schema.yaml")
	}
	ch.model = ch.job.Spec.Model
	if ch.schema, err = rowsfile.ReadTableSchema(ch.job.SchemaFile); err != nil {
		return err
	}
	file, err := digestOf(path)
	if err != nil {
		return err
	}
	schema, err := digestOf(ch.job.SchemaFile)
	ch.written = applied{ch.job.Spec.Name,
		fmt.Sprint(file, " ", schema, " ", ch.job.Spec.MinimumCohort)}
	return err
}

func (ch *chain) trainsAlone() bool {
	path := ch.folder.Path(shopsfile.Job)
	return len(ch.shops) == 1 && yamlfile.Position(path, "minimum_cohort") == path
}

// updateEarly applies an edit of the job before the nodes start, so that a run that is due has the
// new settings. It does not wait for other coordinators, and leaves it to train to report a
// refusal.
func (ch *chain) updateEarly(ctx context.Context) {
	if ch.done.Job.Name != ch.written.Name || ch.done.Job == ch.written {
		return
	}
	if known, err := client.Open(ch.folder.Context()); err != nil || len(known.Addresses) > 1 {
		return
	}
	if f, err := ch.asOperator(ctx); err == nil {
		_ = ch.applyJob(ctx, f)
	}
}

// train brings the job up to date with its file, and follows it until the nodes serve or something
// needs a person. It returns how the job stands, in words.
func (ch *chain) train(ctx context.Context) (standing string, err error) {
	f, err := ch.asOperator(ctx)
	if err != nil {
		return "", err
	}
	name, least := ch.job.Spec.Name, ch.job.Spec.MinimumCohort
	if err := ch.applyJob(ctx, f); err != nil {
		return "", fmt.Errorf("%s is not applied: %w", ch.folder.Path(shopsfile.Job), err)
	}
	last, since, told, toldVectors := "", time.Now(), time.Time{}, time.Time{}
	leftOut := func(s *choirv1.JobStatus) int {
		if vectors.NeedsEncoder(ch.schema) { // nodes are left out until they have the encoder
			return 0
		}
		return len(s.LeftOut)
	}
	for retried := false; ; {
		s, err := jobwatch.Get(ctx, f.Operators(), name, 1)
		if err != nil && status.Code(err) != codes.Unavailable {
			return "", client.JobError(name, err)
		}
		if now := stepOf(s); now != last {
			last, since = now, time.Now()
		}
		failed := s.GetState() == state.JobFailed || s.GetState() == state.JobResting && s.FailedRuns > 0
		switch {
		case s == nil:
		case len(ch.unserved()) == 0:
			return standingOf(s), nil
		case failed && !retried && told.IsZero() && !s.UpdatePending: // the cause may be gone by now
			retried = true
			ch.say("job %s has failed, and tries again: %s", name, reasonpb.Of(s))
			_, err := f.Operators().ControlJob(ctx,
				&choirv1.ControlJobRequest{Name: name, Action: state.ActionContinue})
			if err != nil {
				return "", client.JobError(name, err)
			}
			since = time.Now()
		case failed && s.Release == 0 && (!told.IsZero() || time.Since(since) > patience):
			return "", usererr.WithHint(fmt.Errorf("job %s: %s", name, reasonpb.Of(s)), "edit "+
				ch.folder.Path(shopsfile.Job)+" or the rows, and run the same command again; "+
				ch.folder.Path("logs")+" has the logs")
		case awaitsVectors(s):
			since = time.Now()
			if time.Since(toldVectors) > tellAgain {
				toldVectors = since
				ch.say("job %s %s", name, format.OneLine(reasonpb.Of(s).String()))
			}
		case s.State == state.JobPaused || s.State == state.JobStopped,
			s.Release == 0 && int(least) > len(ch.running())-leftOut(s) && s.Reason != "" && !failed,
			!isWorking(s) && time.Since(since) > patience:
			return standingOf(s), nil
		case isWorking(s) && time.Since(told) > tellAgain:
			told = time.Now()
			ch.say("training %s: %s", name, last)
		}
		if err := pause.For(ctx, askAgain); err != nil {
			return "", err
		}
	}
}

// applyJob submits the job, or updates it if its files have been edited.
func (ch *chain) applyJob(ctx context.Context, f *client.Federation) error {
	if err := ch.pauseWeakerJobs(ctx, f); err != nil {
		return err
	}
	if ch.invalid != nil {
		return ch.invalidProtection()
	}
	name, before, now := ch.written.Name, ch.done.Job, ch.written
	present, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
	switch {
	case status.Code(err) == codes.NotFound:
		ch.done.Job = now // before, so that a start that is killed takes it for no edit
		if err := ch.saveProgress(); err != nil {
			return err
		}
		return ch.submit(ctx, f, before.Name)
	case err != nil:
		return client.JobError(name, err)
	}
	gap, err := ch.gapOf(present)
	switch {
	case err != nil:
		return err
	case gap.needsNewJob:
		return ch.needsNewJob(gap)
	case now == before:
		return nil
	}
	err = ch.update(ctx, f, present)
	if err != nil && gap.what != "" {
		return usererr.WithHint(err, ch.howToGoBack())
	} else if err != nil {
		return err
	}
	ch.done.Job = now
	return ch.saveProgress()
}

func (ch *chain) submit(ctx context.Context, f *client.Federation, earlier string) error {
	name := ch.job.Spec.Name
	if err := ch.job.Submit(ctx, f, ch.t.Err); err != nil {
		return err
	}
	ch.say("job %s is submitted", name)
	if ch.trainsAlone() {
		ch.say("its only shop trains alone, with minimum_cohort: 1; further shops go into %s, or "+
			"join with choir invite", shopsfile.Name)
	}
	if earlier != "" && earlier != name {
		ch.say("the earlier job still exists; choir job stop %s ends it", earlier)
	}
	return nil
}

func (ch *chain) update(ctx context.Context, f *client.Federation, to *choirv1.JobStatus) error {
	if to.Spec == nil {
		return usererr.WithHint(fmt.Errorf("job %s does not recur, so it cannot change", to.Name),
			fmt.Sprintf("to train anew, give the job another name, and write model: %s", ch.model))
	}
	reply, err := ch.job.Replace(ctx, f, to, false, false, ch.t.Err)
	if err != nil {
		return usererr.WithHint(err, cmp.Or(hintOf(err), fmt.Sprintf("undo the edit, or try it with flags: "+
			"choir job update %s %s", to.Name, shopsfile.Job)))
	}
	if len(reply.Update.GetChanges()) > 0 {
		ch.say("job %s is updated for its next run:", to.Name)
	}
	for _, c := range reply.Update.GetChanges() {
		ch.say("  %s", format.OneLine(c.Key+": "+c.How))
	}
	// The summary says what an update waits for.
	if reply.Update.GetWaits() == "" && len(reply.Update.GetChanges()) > 0 && ch.beginsOnRequest() {
		ch.say("choir job continue %s begins that run now", to.Name)
	}
	return nil
}

// beginsOnRequest reports whether choir job continue can begin the job's next run early. A private
// or masked job keeps its calendar.
func (ch *chain) beginsOnRequest() bool {
	return ch.job.Spec.EveryMs > 0 && !jobspec.Declare(ch.job.Spec).Guarded()
}

// awaitsVectors reports whether a job waits for nodes that fetch its encoder or encode their texts.
// That ends by itself, but may take long.
func awaitsVectors(s *choirv1.JobStatus) bool {
	return reasonpb.Of(s).Is(reasons.AwaitsEncoder)
}

// isWorking reports whether a job has a round under way.
func isWorking(s *choirv1.JobStatus) bool {
	return slices.ContainsFunc(s.Rounds,
		func(r *choirv1.RoundStatus) bool { return r.State == "open" || r.State == "cut" })
}

// stepOf says where a job is. It may be nil.
func stepOf(s *choirv1.JobStatus) string {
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

// standingOf says what a job does, and when it trains again.
func standingOf(s *choirv1.JobStatus) string {
	text := s.State
	if s.Reason != "" {
		text += " (" + reasonpb.Of(s).String() + ")"
	}
	if waits := s.Update.GetWaits(); waits != "" && !strings.Contains(text, waits) {
		text += "; its update waits " + waits
	}
	next := time.UnixMilli(s.NextRunMs).UTC().Format("2006-01-02 15:04 MST")
	if s.NextRunMs > 0 && !strings.Contains(text, next) {
		text += "; next run at " + next
	}
	for _, n := range s.LeftOut[:min(len(s.LeftOut), view.MaxNamedNodes)] {
		text += "; " + n.Node + " is left out: " + reasonpb.Of(n).String()
	}
	return format.OneLine(text)
}
