package jobfile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/experimentfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

var errTooLarge = errors.New("the file is too large")

func tooLargeError(path string, limit int64) error {
	return usererr.WithKind(fmt.Errorf("%s is larger than %d bytes", path, limit), errTooLarge)
}

// readLimited reads a file, or a directory of Parquet parts. It returns an error if the data
// exceeds limit bytes.
func readLimited(path string, limit int64) ([]byte, error) {
	f, err := new(readers.CSV).Open(path, &schemas.Schema{})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = tooLargeError(path, limit)
	}
	return slices.Clip(b), err
}

// maxSetBytes returns the maximum total size of a job's public data sets in bytes. They must fit in
// one 4 MiB message together with the schema and the rest of the job.
func maxSetBytes(schema []byte) int {
	return min(3<<20, 4<<20-128<<10-min(len(schema), jobspec.MaxSchema))
}

// readSets reads the validation and public data sets of the job file at path into req.
func readSets(
	j *job.Description, path string, schema *schemas.Schema, req *choirv1.SubmitJobRequest,
) (err error) {
	format, how, err := readers.Configure(j.Read)
	if err != nil {
		return fmt.Errorf("%s: %w", yamlfile.Position(path, "read"), setting.At("read", err))
	}
	limit := maxSetBytes(req.Spec.Schema)
	for _, s := range []struct {
		key, name string
		set       *[]byte
	}{{"validation", j.Validation, &req.Validation}, {"public", j.Public, &req.Public}} {
		if s.name == "" {
			continue
		}
		if *s.set, err = readSet(yamlfile.Beside(path, s.name), schema, format, how, limit); err != nil {
			err = fmt.Errorf("%s: %s: %w", yamlfile.Position(path, s.key), s.key, err)
			if hint := rowsfile.Hint(err); hint != "" {
				err = usererr.WithHint(err, experimentfile.WithJobKeys(hint))
			}
			return err
		}
		limit -= len(*s.set)
	}
	return nil
}

// readSet reads a public data set and converts it to the CSV format that all coordinator versions
// can read. It validates the rows before anything leaves this machine, because a file chosen by
// mistake may contain private data.
func readSet(
	path string, schema *schemas.Schema, format readers.Format, how readers.CSV, limit int,
) ([]byte, error) {
	if schema.ImageInput() != "" {
		return readImageSet(path, schema, format, how, limit)
	}
	set, err := readLimited(path, int64(limit))
	if err != nil {
		return nil, err
	}
	how = readers.ForHistory(how, schema)
	how.Own = true
	plain := &byteLimitWriter{remaining: maxCompressionRatio * limit, errFull: tooLargeError(path,
		int64(limit))}
	rows, _, err := format.Plain(bytes.NewReader(set), path, datasets.ForLines(schema), how, plain)
	if err == nil && schemas.HasHistoryColumns(schema) {
		err = fillHistory(&plain.text, path, schema, how.Unlabelled, limit)
	}
	switch {
	case err == nil && rows == 0:
		return nil, fmt.Errorf("%s has no rows", path)
	case err == nil && plain.text.Len() > limit,
		err == nil && plain.text.Len() > limit/2 && schema.Problem() == schemas.Totals: // two sets fit
		return compress(plain.text.Bytes(), path, limit)
	}
	return plain.text.Bytes(), err
}

// maxCompressionRatio is the maximum ratio of uncompressed to compressed size that a coordinator
// accepts for a data set.
const maxCompressionRatio = 200

// byteLimitWriter buffers a limited number of bytes, and returns errFull beyond the limit.
type byteLimitWriter struct {
	text      bytes.Buffer
	remaining int
	errFull   error
}

func (w *byteLimitWriter) Write(b []byte) (int, error) {
	if w.remaining -= len(b); w.remaining < 0 {
		return 0, w.errFull
	}
	return w.text.Write(b)
}

// compress compresses a data set with gzip. It returns an error if the result is larger than limit
// bytes, or if the compression ratio exceeds maxCompressionRatio.
func compress(set []byte, path string, limit int) ([]byte, error) {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(set)
	if err = errors.Join(err, w.Close()); err == nil && (out.Len() > limit || !withinCompressionRatio(out.Bytes())) {
		err = tooLargeError(path, int64(limit))
	}
	return out.Bytes(), err
}

// withinCompressionRatio reports whether a coordinator can decompress a whole data set without
// exceeding maxCompressionRatio.
func withinCompressionRatio(set []byte) bool {
	plain, err := readers.Decompress(bytes.NewReader(set))
	if err == nil {
		_, err = io.Copy(io.Discard, plain)
	}
	return err == nil
}
