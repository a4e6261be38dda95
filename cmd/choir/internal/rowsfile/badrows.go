package rowsfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"choir.example/internal/data/validate"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// BadRowsFlag defines the --bad-rows flag.
type BadRowsFlag struct {
	BadRows string `help:"Write all bad rows to this CSV file, with the columns file, line, column and cause." placeholder:"FILE" type:"path" group:"Data validation:"`
}

// BadRows writes the --bad-rows file, a CSV table of all errors found in the data files. The file
// is readable only by its owner, because it quotes values from the rows.
type BadRows struct {
	path string
	file *os.File
	out  *csvwriter.Writer
	Rows int
}

var badRowsHeader = []string{"file", "line", "column", "cause"}

// NewBadRows creates the --bad-rows file. It overwrites an existing file only if that file is also
// a table of bad rows.
func NewBadRows(path string) (*BadRows, error) {
	switch old, err := firstLine(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("--bad-rows: %w", err)
	case strings.TrimRight(old, "\r\n") != strings.Join(badRowsHeader, ","):
		return nil, usererr.WithHint(fmt.Errorf("--bad-rows: %s already exists and is not a list of bad rows",
			path), "choose another file name")
	default:
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("--bad-rows: %w", err)
		}
	}
	file, err := osfile.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return nil, fmt.Errorf("--bad-rows: %w", err)
	}
	b := &BadRows{path: path, file: file, out: csvwriter.New(file)}
	return b, b.out.Write(badRowsHeader)
}

// firstLine reads the first line of a file, up to 64 bytes.
func firstLine(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return "", errors.Join(err, fmt.Errorf("%s is not a regular file", path))
	}
	b := make([]byte, 64)
	n, err := io.ReadFull(f, b)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return "", err
	}
	line, _, _ := strings.Cut(string(b[:n]), "\n")
	return line, nil
}

// fileBadRows records the bad rows of one data file.
type fileBadRows struct {
	*BadRows
	file string
}

// Of returns a recorder for the bad rows of one data file.
func (b *BadRows) Of(file string) fileBadRows { return fileBadRows{b, file} }

// Take writes the errors of a bad row to the --bad-rows file.
func (b fileBadRows) Take(bad *validate.BadRow) error {
	b.Rows++
	if bad.Part != "" {
		b.file = filepath.Join(b.file, bad.Part)
	}
	for _, cellErr := range bad.CellErrors() {
		row := []string{b.file, strconv.Itoa(bad.Line), cellErr.Column, cellErr.Err.Error()}
		if err := b.out.Write(row); err != nil {
			return fmt.Errorf("--bad-rows: %w", err)
		}
	}
	return nil
}

// Close closes the --bad-rows file. `refused` is the error from reading the data files, if any.
// Close returns that error, extended with the number of bad rows and the path of the file that
// lists them.
func (b *BadRows) Close(refused error) error {
	b.out.Flush()
	if err := errors.Join(b.out.Error(), b.file.Close()); err != nil {
		return errors.Join(refused, fmt.Errorf("--bad-rows: %w", err))
	}
	if refused == nil || b.Rows == 0 {
		return refused
	}
	return fmt.Errorf("%w; %s", refused, b)
}

// String returns a message with the number of bad rows and the file that lists them.
func (b *BadRows) String() string {
	if b.Rows == 1 {
		return "1 bad row is listed in " + b.path
	}
	return fmt.Sprintf("%s listed in %s",
		format.Plural(fmt.Sprint(b.Rows), "bad row is", "bad rows are"), b.path)
}
