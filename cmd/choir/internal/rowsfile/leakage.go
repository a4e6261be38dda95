package rowsfile

import (
	"errors"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/usererr"
)

// CheckLeakage compares the shops' labelled rows with open rows, changes an inferred draft
// accordingly, and prints the findings. The report is nil if the check does not apply.
func (from SchemaSource) CheckLeakage(
	t *cli.Terminal, d *infer.Draft, shops []shopsfile.Shop,
) (*leakage.Report, error) {
	cfg := leakage.Config{NodesBy: from.Draft.NodesBy, Keep: from.Keep,
		Fixed: from.Schema != "" || from.keepLate, TimeChosen: from.Time != "" || from.Since != "",
		DelayChosen: from.LabelDelay != "" || d.Schema.LabelDelay != ""}
	for _, s := range shops {
		format, how, err := readers.Configure(s.Read)
		if err != nil {
			return nil, err
		}
		cfg.Files = append(cfg.Files, leakage.File{Path: s.File, Format: format, How: how})
	}
	for _, path := range from.Open {
		file, err := openRowsFile(path, cfg.Files[0].How)
		if err != nil {
			return nil, WithHint(fmt.Errorf("--open: %w", err))
		}
		cfg.Open = append(cfg.Open, file)
	}
	r, err := leakage.Review(d, cfg)
	switch {
	case errors.Is(err, leakage.ErrNoInputs):
		return nil, usererr.WithHint(err, "export columns that are known before the outcome; if "+
			"predictions will have one of these columns, pass --keep COLUMN")
	case errors.Is(err, leakage.ErrOtherFile):
		return nil, usererr.WithHint(err, "pass --open an export with the same column names")
	case err != nil:
		return nil, WithHint(err)
	case r == nil && from.Open != nil:
		fmt.Fprintln(t.Err, "note: --open has no effect, because no input of this schema can be checked")
	case r != nil:
		printFindings(t, r)
		d.Questions = append(d.Questions, r.Questions()...)
	}
	return r, nil
}

// openRowsFile detects the format of a file of open rows, which may differ from that of the
// labelled rows. Of their options, it takes over only those that cannot be detected.
func openRowsFile(path string, labelled readers.CSV) (leakage.File, error) {
	file, err := OpenTable(path)
	if err != nil {
		return leakage.File{}, err
	}
	defer file.Close()
	detect := func(how readers.CSV) (leakage.File, error) {
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return leakage.File{}, err
		}
		how, err := infer.DetectOptions("", file, path, how)
		return leakage.File{Path: path, How: how}, err
	}
	how := readers.CSV{Own: true, Missing: labelled.Missing, Zone: labelled.Zone,
		SkipBad: labelled.SkipBad}
	found, err := detect(how)
	if err != nil && (labelled.Sheet != "" || labelled.Encoding != "") {
		how.Sheet, how.Encoding = labelled.Sheet, labelled.Encoding
		return detect(how)
	}
	return found, err
}

func printFindings(t *cli.Terminal, r *leakage.Report) {
	if r.Closed {
		fmt.Fprintf(t.Err, "warning: target leakage: %s\n", r.Summary())
	} else if !r.Checked {
		fmt.Fprintf(t.Err, "note: target leakage: %s\n", r.Summary())
	}
	for _, warning := range r.Warnings() {
		fmt.Fprintf(t.Err, "warning: %s\n", warning)
	}
}
