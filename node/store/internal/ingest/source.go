package ingest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"path/filepath"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/model/data"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// Source describes a file to import and how to read it.
type Source struct {
	Name   string        // file name, shown in errors and in the list of imports
	Labels string        // name of the IDX label file, for error messages
	Part   engine.Part   // split for all rows; if empty, Shares applies
	Shares engine.Shares // split proportions; zero means the table's default
	Format data.Format   // file format; empty means CSV
	CSV    readers.CSV   // CSV format options; SkipBad applies to every format
	// Positive converts the labels of an IDX file to booleans. The label that equals Positive
	// becomes true, and all others become false. If Positive is 0, a boolean column accepts only
	// the labels 0 and 1.
	Positive int
	Size     int64                  // file size in bytes, for Progress; 0 if unknown
	Progress func(done, size int64) // called periodically with the bytes read so far; may be nil

	// System names the till or other system that the rows come from. The rows of two systems never
	// meet. Files without a name belong to a default system, and batches without one meet all.
	System string
	// Exports declares what this system's files hold. The table remembers it.
	Exports records.Exports
	// Replace declares that the file is a correction of whole days, and lifts the refusals.
	Replace bool
	// OnlyEqualOverlaps refuses a file that changes stored rows without ids. A node sets it if its
	// policy protects single rows, because one row's fate would then depend on other rows.
	OnlyEqualOverlaps bool

	dry *dryRun // nil for a real import
	// batch is true if the rows come from Append and not from a file import. A batch uses the
	// table's saved format options and time zone, but never changes them.
	batch bool
	// Unrelated is true if the rows are not in the format of the table's usual files. The table's
	// saved format options are then neither used nor changed.
	Unrelated bool
}

// shares returns the proportions in which rows are assigned to splits.
func (src *Source) shares(table *schemas.Schema) (engine.Shares, error) {
	if src.Part != "" {
		return engine.SharesOf(src.Part)
	}
	if src.Shares == (engine.Shares{}) {
		return engine.SharesFor(table), nil
	}
	return src.Shares, src.Shares.Validate()
}

// check returns an error if the source's name or declaration is invalid.
func (src *Source) check() error {
	return cmp.Or(records.CheckSourceName(src.System), src.Exports.Check())
}

func (src *Source) source() records.Source {
	if src.batch && strings.TrimSpace(src.System) == "" {
		return records.Loose
	}
	return records.SourceOf(src.System)
}

// aliases returns those of the last row read.
func (src *Source) aliases() records.Aliases {
	if src.CSV.Aliases == nil {
		return ""
	}
	return *src.CSV.Aliases
}

// hasDefaultSplit reports whether the source leaves the split to the table.
func (src *Source) hasDefaultSplit() bool { return src.Part == "" && src.Shares == engine.Shares{} }

// watchZones makes the source's reader report which timestamps have no time zone. This is needed
// only to decide whether a row of an erased customer predates the erasure, so it is enabled only if
// the node has tombstones.
func (im *Importer) watchZones(src *Source) {
	src.CSV.Zoneless = nil
	if len(im.table.Policy().Tombstones()) > 0 {
		src.CSV.Zoneless = new(bool)
	}
}

// timing reports whether the timestamp of the last row read is exact or may lack a time zone.
func (src *Source) timing() forget.Timing {
	if zoneless := src.CSV.Zoneless; zoneless != nil && !*zoneless {
		return forget.Exact
	}
	return forget.Zoneless
}

// Input wraps the reader of a file. It counts bytes, computes the digest, reports progress, and
// stops when its context is cancelled.
type Input struct {
	ctx      context.Context
	r        io.Reader
	sum      hash.Hash
	src      *Source
	done     int64
	reported int64
}

// NewInput returns an Input that reads the source src from r.
func NewInput(ctx context.Context, r io.Reader, src *Source) *Input {
	return &Input{ctx: ctx, r: r, sum: sha256.New(), src: src}
}

// progressStep is the number of bytes between progress reports.
const progressStep = 1 << 18

// Read implements io.Reader.
func (in *Input) Read(b []byte) (int, error) {
	if err := in.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := in.r.Read(b)
	in.sum.Write(b[:n])
	in.done += int64(n)
	if in.src.Progress != nil &&
		(in.done-in.reported >= progressStep || err != nil && in.done > in.reported) {
		in.reported = in.done
		in.src.Progress(in.done, in.src.Size)
	}
	return n, err
}

// digest returns a digest that covers the bytes read so far and the source's row filter. The filter
// is included because a different filter selects different rows from the same file.
func (in *Input) digest() string {
	return in.src.CSV.Filter.Digest(hex.EncodeToString(in.sum.Sum(nil)))
}

// rowAdder is a callback that receives one row of a file.
type rowAdder = func(line int, row schemas.Row) error

// readRows reads the rows of a source. Temporary files for Parquet files and workbooks go in the
// store's directory, because on devices such as routers the temporary directory is in memory.
func (im *Importer) readRows(in *Input, g *growth.Growth, add rowAdder) (validate.Skipped, error) {
	schema := g.Schema()
	release, served := "", false
	st := im.table.State()
	if !in.src.batch && hasTimeParts(schema) && (isEmpty(st) || !hasFileImport(st)) {
		release, served = im.servedZone(schema.Name)
	}
	in.src.CSV.Aliases = new(records.Aliases)
	how, err := im.formatOptions(in.src, served)
	if err != nil {
		return validate.Skipped{}, err
	}
	how = readers.WithStoredTimes(how, im.sampleTimes().stored)
	how.Growth = g
	if how.Room == nil {
		how.Room = &readers.Room{Dir: filepath.Dir(im.table.Path()), Reserve: im.table.CheckSpace}
	}
	each := func(line int, row schemas.Row) error {
		// Check for cancellation at each row. The check in Input.Read is not enough, because some
		// formats are parsed from a temporary copy of the input.
		if err := in.ctx.Err(); err != nil {
			return err
		}
		return add(line, row)
	}
	how = readers.StreamBaskets(how) // the table builds histories when it is read
	read, err := in.src.Format.Read(in, in.src.Name, schema, readers.KeepPending(how), each)
	if schema.LabelDelay != "" {
		read.NoOutcome = 0 // these rows are stored, not skipped
	}
	switch zone := cmp.Or(read.Zone, schema.Zone()); {
	// A batch must not change the table's saved format options, so discard the options that were
	// detected in it.
	case in.src.batch:
		read.Dialect, read.Notes = nil, nil
	case served && zone != release:
		read.Notes = append([]string{zoneMismatchNote(zone, release)}, read.Notes...)
	default:
		read.Notes = append(zoneNotes(schema, how, read), read.Notes...)
	}
	return read, err
}

// twoLines formats two line numbers for a message. If the input is a directory of files, it
// includes the file names.
func twoLines(place *func(line int) (part string, own int), lines [2]uint64) string {
	if place == nil || *place == nil {
		return fmt.Sprintf("lines %d and %d", lines[0], lines[1])
	}
	a, inA := (*place)(int(lines[0]))
	b, inB := (*place)(int(lines[1]))
	return fmt.Sprintf("%s:%d and %s:%d", a, inA, b, inB)
}
