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

	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/model/data"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// Source says what to import, and how.
type Source struct {
	Name   string        // name of the file, for errors and the list
	Labels string        // name of the label file of an IDX file, for errors
	Part   engine.Part   // part for all rows; empty: divide them by Shares
	Shares engine.Shares // zero: DefaultShares
	Format data.Format   // of the file; empty: CSV
	CSV    readers.CSV   // layout of a CSV file; SkipBad applies to every format
	// label of an IDX file that counts as true, all others as false; 0: labels are 0 and 1
	Positive int
	Size     int64                  // size of the file in bytes, for Progress; 0 if unknown
	Progress func(done, size int64) // called now and then with the number of bytes read; may be nil

	Overlap Overlap // for a table without a key

	dry   *dryRun // nil for a real import
	batch bool    // of Append, which reads the table's Dialect, but changes neither it nor the zone
	// the rows are not written like the table's files, so its Dialect neither applies nor changes
	Unrelated bool
}

// shares returns how to divide the rows.
func (src *Source) shares() (engine.Shares, error) {
	if src.Part != "" {
		return engine.SharesOf(src.Part)
	}
	if src.Shares == (engine.Shares{}) {
		return engine.DefaultShares(), nil
	}
	return src.Shares, src.Shares.Validate()
}

// watchZones makes the reader of a source tell which times name no zone, if a tombstone may ask.
func (im *Importer) watchZones(src *Source) {
	src.CSV.Zoneless = nil
	if len(im.table.Policy().Tombstones()) > 0 {
		src.CSV.Zoneless = new(bool)
	}
}

// timing is that of the row which was read last.
func (src *Source) timing() forget.Timing {
	if zoneless := src.CSV.Zoneless; zoneless != nil && !*zoneless {
		return forget.Exact
	}
	return forget.Zoneless
}

// Input reads a file. It counts bytes, computes the digest, reports progress and stops when ctx
// ends.
type Input struct {
	ctx      context.Context
	r        io.Reader
	sum      hash.Hash
	src      *Source
	done     int64
	reported int64
}

// NewInput returns the reader for a source.
func NewInput(ctx context.Context, r io.Reader, src *Source) *Input {
	return &Input{ctx: ctx, r: r, sum: sha256.New(), src: src}
}

// progressStep is the number of bytes between two reports of progress.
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

// digest covers the filter too, because another filter selects other rows of the same bytes.
func (in *Input) digest() string {
	return in.src.CSV.Filter.Digest(hex.EncodeToString(in.sum.Sum(nil)))
}

// rowAdder takes a row of a file.
type rowAdder = func(line int, row schemas.Row) error

// readRows reads the rows of a source. What a Parquet file or a workbook needs of the disk lies
// beside the store, because a router's temporary directory is in its memory.
func (im *Importer) readRows(in *Input, g *growth.Growth, add rowAdder) (validate.Skipped, error) {
	schema := g.Schema()
	release, served := "", false
	st := im.table.State()
	if !in.src.batch && hasTimeParts(schema) && (isEmpty(st) || !hasFileImport(st)) {
		release, served = im.servedZone(schema.Name)
	}
	how, err := im.formatOptions(in.src, served)
	if err != nil {
		return validate.Skipped{}, err
	}
	how.Growth = g
	if how.Room == nil {
		how.Room = &readers.Room{Dir: filepath.Dir(im.table.Path()), Reserve: im.table.CheckSpace}
	}
	each := func(line int, row schemas.Row) error {
		if err := in.ctx.Err(); err != nil { // such files are copied before their first row
			return err
		}
		return add(line, row)
	}
	read, err := in.src.Format.Read(in, in.src.Name, schema, how, each)
	switch zone := cmp.Or(read.Zone, schema.Zone()); {
	case in.src.batch: // one sender must not change how the nightly files are read
		read.Dialect, read.Notes = nil, nil
	case served && zone != release:
		read.Notes = append([]string{zoneMismatchNote(zone, release)}, read.Notes...)
	default:
		read.Notes = append(zoneNotes(schema, how, read), read.Notes...)
	}
	return read, err
}

// twoLines names two lines of a file, or of the parts of a folder.
func twoLines(place *func(line int) (part string, own int), lines [2]uint64) string {
	if place == nil || *place == nil {
		return fmt.Sprintf("lines %d and %d", lines[0], lines[1])
	}
	a, inA := (*place)(int(lines[0]))
	b, inB := (*place)(int(lines[1]))
	return fmt.Sprintf("%s:%d and %s:%d", a, inA, b, inB)
}
