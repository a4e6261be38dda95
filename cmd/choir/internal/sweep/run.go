package sweep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/internal/usererr"
	"choir.example/model/task"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
	"choir.example/simulate/report"
)

// Run is an experiment with one seed, with or without a directory.
type Run struct {
	Experiment simulate.Experiment // the first seed is the run's
	Fidelity   simulate.Fidelity
	workers    int // 0 means one for each core
	Loader     *dataset.Loader
	Version    cli.Version
	Dir        string // empty if no files are kept
	Resume     bool
	Model      bool // whether to keep the model in Dir
	// adds what the model needs to answer to its file; may be nil
	Attach func(file []byte) ([]byte, error)
	// called with the name of each stage before the first round; may be nil
	Stage    func(what string)
	Progress func(first int, p simulate.Point) // first is the first round of this process
	Restored func(p simulate.Point)            // gets the rounds before that one; may be nil

	inputs  map[string]string // digests of the present inputs; nil if they are not known yet
	skipped bool              // whether Do found the run finished
	points  []simulate.Point
	picture *partition.Picture
}

// ReportRun returns the run for a report.
func (o *Run) ReportRun(r *simulate.Result) report.Run {
	return report.Run{Experiment: o.Experiment, Result: r, Points: o.points, Picture: o.picture}
}

// Do runs the experiment, or the rest of it. If it diverged, there are a result and an error. Notes
// go to talk.
func (o *Run) Do(ctx context.Context, talk io.Writer) (*simulate.Result, error) {
	d, first := &runDir{}, 1
	cfg := simulate.RunConfig{Seed: o.Experiment.Seeds[0], Fidelity: o.Fidelity, Workers: o.workers,
		Loader: o.Loader, Stage: o.Stage}
	if o.Dir != "" {
		var done *simulate.Result
		var err error
		named := o.Experiment.Privacy.Clipping
		if d, cfg.Start, done, err = openRunDir(o.Dir, &o.Experiment, o.Fidelity,
			o.Resume); err != nil {
			return nil, err
		}
		defer d.unlock()
		if o.Experiment.Privacy.Clipping != named {
			fmt.Fprintf(talk, "%s: the run in %s keeps the plain clipping that it began with\n",
				o.Experiment.Name, o.Dir)
		}
		if d.noLocks {
			fmt.Fprintf(talk,
				"%s: the file system of %s has no locks: make sure that no second process uses this run\n",
				o.Experiment.Name, o.Dir)
		}
		if done != nil {
			return o.finished(done, talk)
		}
		if cfg.Start != nil {
			first = cfg.Start.Round + 1
		}
		if d.resumed {
			fmt.Fprintf(talk, "%s: %s\n", o.Experiment.Name,
				d.describeResume(cfg.Start, experimentfile.Rounds(&o.Experiment)))
		}
		if o.Restored != nil {
			for _, p := range d.points {
				o.Restored(p)
			}
		}
		cfg.Keep, cfg.Dir = d.saveSnapshotIfDue, d.file(FederationDir)
		if o.Model {
			cfg.Model = func(file []byte) (err error) {
				if o.Attach != nil {
					file, err = o.Attach(file)
				}
				if err != nil {
					return err
				}
				return d.write(ModelFile, file)
			}
		}
	}
	cfg.Progress = func(p simulate.Point) {
		d.add(p)
		o.Progress(first, p)
	}
	r, err := simulate.Run(ctx, o.Experiment, cfg)
	if r == nil && o.Dir != "" {
		err = errors.Join(o.explainChange(err), d.abandon()) // it was refused before its next round
	}
	if errors.Is(err, federation.ErrFederation) && o.Dir != "" {
		err = usererr.WithHint(err,
			fmt.Sprintf("remove %s; the run then starts again and gives the same result",
				d.file(FederationDir)))
	}
	if err != nil && (r == nil || r.Diverged == "") {
		return nil, err
	}
	o.warnIfUnverified(r, talk)
	r.Version = string(o.Version) // only the command knows the name that the linker gave a release
	o.points = d.points
	p, failed := simulate.Picture(o.Experiment, simulate.RunConfig{Seed: cfg.Seed, Loader: o.Loader})
	err = errors.Join(err, failed)
	if failed == nil {
		o.picture = &p
	}
	if o.Dir != "" {
		err = errors.Join(err, d.finish(o.ReportRun(r)))
	}
	return r, err
}

// finished returns the result of a run that has already finished.
func (o *Run) finished(r *simulate.Result, talk io.Writer) (*simulate.Result, error) {
	if err := o.checkInputs(r); err != nil {
		return nil, o.explainChange(err)
	}
	o.skipped = true
	o.warnIfUnverified(r, talk)
	by := ""
	if r.Version != "" && r.Version != string(o.Version) {
		by = " by choir " + r.Version
	}
	fmt.Fprintf(talk, "%s: already finished%s\n", o.Dir, by)
	if err := r.Err(); err != nil {
		return r, fmt.Errorf("experiment %s: %w", r.Name, err)
	}
	return r, nil
}

// KeepPage writes the page of a run that has no directory to a temporary file.
func (o *Run) KeepPage(r *simulate.Result) error {
	f, err := os.CreateTemp("", "choir-simulate-*.html")
	if err != nil {
		return fmt.Errorf("make a temporary file for the page: %w", err)
	}
	r.Report = f.Name()
	var page bytes.Buffer
	err = report.New([]report.Run{o.ReportRun(r)}).WritePage(&page)
	if err == nil {
		_, err = f.Write(page.Bytes())
	}
	return errors.Join(err, f.Close())
}

// PointText formats the figures of a round.
func (o *Run) PointText(p simulate.Point) string {
	if !o.classifies() {
		return "figures at the end"
	}
	if math.IsNaN(p.Accuracy) {
		return "not measured"
	}
	if p.Accuracy == 0 && p.AUC == nil { // a trainer may count no correct answers
		return fmt.Sprintf("loss %.4f", p.Loss)
	}
	each, values := report.OfRound(simulate.Measured{Accuracy: p.Accuracy, Loss: p.Loss, AUC: p.AUC})
	for i, v := range values {
		each[i] += fmt.Sprintf(" %.4f", v)
	}
	return strings.Join(each, ", ")
}

// PointFigures returns the figures of a round by name. Those that were not measured are NaN, or
// absent.
func (o *Run) PointFigures(p simulate.Point) map[string]float64 {
	figures := map[string]float64{"updates": float64(p.Counted)}
	if !o.classifies() {
		return figures
	}
	figures["accuracy"], figures["loss"] = p.Accuracy, p.Loss
	if p.AUC != nil {
		figures["auc"] = *p.AUC
	} else if p.Accuracy == 0 && o.Experiment.Trainer.IsSet() { // it may count no correct answers
		delete(figures, "accuracy")
	}
	return figures
}

// Identity tells the run in Dir from all others, also from an earlier one in the same place. It is
// empty if there is none.
func (o *Run) Identity() string {
	path, _ := filepath.Abs(filepath.Join(o.Dir, experimentFile)) // Stat then fails
	begun, err := os.Stat(path)
	if o.Dir == "" || err != nil {
		return ""
	}
	return fmt.Sprint(path, " ", begun.ModTime().UnixNano())
}

// classifies reports whether the label's task has an accuracy, which is what rounds measure.
func (o *Run) classifies() bool {
	set, err := o.Loader.LoadRows(o.Experiment.Data, o.Experiment.Seeds[0]) // the run has read them
	if err != nil || set.Schema == nil {
		return true
	}
	return slices.ContainsFunc(task.ByKind(set.Schema.LabelColumn().Kind).Figures(),
		func(f task.Figure) bool { return f.Key == "accuracy" })
}
