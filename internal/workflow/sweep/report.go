package sweep

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/plot"
	"choir.example/internal/usererr"
	"choir.example/simulate"
	"choir.example/simulate/partition"
	"choir.example/simulate/report"
)

// ReadRuns reads all finished runs under the given directories. It also returns the paths of
// unfinished runs.
func ReadRuns(dirs []string) (runs []report.Run, unfinished []string, err error) {
	seen := map[string]bool{}
	for _, root := range dirs {
		err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			dir := filepath.Dir(path)
			if err != nil || e.IsDir() || e.Name() != experimentFile || seen[dir] {
				return err
			}
			seen[dir] = true
			run, err := readRun(dir)
			if run == nil && err == nil {
				unfinished = append(unfinished, dir)
			} else if err == nil {
				runs = append(runs, *run)
			}
			return err
		})
		if _, missing := os.Stat(root); errors.Is(missing, fs.ErrNotExist) {
			return nil, nil, fmt.Errorf("directory %s does not exist", root)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return runs, unfinished, nil
}

// readRun reads the run in dir. It returns nil if the run is unfinished.
func readRun(dir string) (*report.Run, error) {
	d := runDir{path: dir}
	r, err := readResult(d.file(resultFile))
	if r == nil || err != nil {
		return nil, err
	}
	run, err := d.readReportRun(r)
	if err != nil {
		return nil, usererr.WithHint(err,
			fmt.Sprintf("the run's files were modified or damaged; remove %s and run the experiment "+
				"again, or move the directory elsewhere", dir))
	}
	return run, nil
}

// readReportRun reads the files of a finished run.
func (d *runDir) readReportRun(r *simulate.Result) (*report.Run, error) {
	var x simulate.Experiment
	if err := yamlfile.Read(d.file(experimentFile), &x); err != nil {
		return nil, err
	}
	points, err := readPoints(d.file(roundsFile))
	if err != nil {
		return nil, err
	}
	picture := &partition.Picture{}
	b, err := os.ReadFile(d.file(partitionFile))
	if err == nil {
		err = json.Unmarshal(b, picture)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.file(partitionFile), err)
	}
	// An experiment without a clipping setting was stored by an older version, which used plain
	// clipping.
	x = *withClipping(x, mechanism.PlainClipping)
	return &report.Run{Experiment: x, Result: r, Points: points, Picture: picture}, nil
}

// ReportFiles are the paths of a report's files.
type ReportFiles struct {
	Page, Table             string
	Rounds, Markdown, LaTeX string
	Figures                 []string
}

// WriteReport writes a report's HTML page, tables and SVG charts into a directory. The metrics, if
// any, select the columns of the Markdown and LaTeX tables.
func WriteReport(dir string, r *report.Report, metrics ...string) (f ReportFiles, err error) {
	markdown, latex, err := r.Tables(metrics...)
	if err != nil {
		return f, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return f, err
	}
	var page, table, rounds bytes.Buffer
	err = errors.Join(r.WritePage(&page), r.WriteCSV(&table), r.WriteRounds(&rounds))
	if err != nil {
		return f, err
	}
	write := func(name string, body []byte) (path string) {
		path = filepath.Join(dir, name)
		if err == nil {
			err = writePublicFile(path, body)
		}
		return path
	}
	f.Page, f.Table = write(pageFile, page.Bytes()), write("results.csv", table.Bytes())
	f.Markdown, f.LaTeX = write("table.md", []byte(markdown)), write("table.tex", []byte(latex))
	// A run's directory has its own rounds.csv, which must keep its columns.
	if hasRun(dir) {
		f.Rounds = write("report-"+csvFile, rounds.Bytes())
	} else {
		f.Rounds = write(csvFile, rounds.Bytes())
	}
	// Track the file names already in use, because two charts may ask for the same name.
	taken := map[string]bool{}
	for _, figure := range slices.Concat(r.Figures(), r.Grids(), r.Partitions()) {
		name := figure.File
		for n := 2; taken[name]; n++ {
			name = fmt.Sprintf("%s-%d", figure.File, n)
		}
		taken[name] = true
		f.Figures = append(f.Figures, write(name+".svg", []byte(plot.File(figure.SVG))))
	}
	return f, err
}

// WriteTempPage writes a run's HTML report to a temporary file, and stores the file's path in
// run.Result.Report. It is used for runs that have no output directory.
func WriteTempPage(run report.Run) error {
	f, err := os.CreateTemp("", "choir-simulate-*.html")
	if err != nil {
		return fmt.Errorf("create a temporary file for the report: %w", err)
	}
	run.Result.Report = f.Name()
	var page bytes.Buffer
	err = report.New([]report.Run{run}).WritePage(&page)
	if err == nil {
		_, err = f.Write(page.Bytes())
	}
	return errors.Join(err, f.Close())
}
