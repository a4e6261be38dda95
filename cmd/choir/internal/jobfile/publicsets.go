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
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

var errTooLarge = errors.New("the file is too large")

func tooLarge(path string, limit int64) error {
	return usererr.WithKind(fmt.Errorf("%s has more than %d bytes", path, limit), errTooLarge)
}

// readSmall reads a file or a folder of Parquet parts that a job names, of at most limit bytes.
func readSmall(path string, limit int64) ([]byte, error) {
	f, err := new(readers.CSV).Open(path, &schemas.Schema{})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = tooLarge(path, limit)
	}
	return slices.Clip(b), err
}

// roomForSets returns the largest size of a job's public sets in bytes. They share a message of
// 4 MiB with the schema and the rest of the job.
func roomForSets(schema []byte) int {
	return min(3<<20, 4<<20-128<<10-min(len(schema), jobspec.MaxSchema))
}

// readSets reads the public sets that the file at path names.
func readSets(
	j *job.Description, path string, schema *schemas.Schema, req *choirv1.SubmitJobRequest,
) (err error) {
	format, how, err := readers.Configure(j.Read)
	if err != nil {
		return fmt.Errorf("%s: %w", yamlfile.Position(path, "read"), setting.At("read", err))
	}
	room := roomForSets(req.Spec.Schema)
	for _, s := range []struct {
		key, name string
		set       *[]byte
	}{{"validation", j.Validation, &req.Validation}, {"public", j.Public, &req.Public}} {
		if s.name == "" {
			continue
		}
		if *s.set, err = readSet(yamlfile.Beside(path, s.name), schema, format, how, room); err != nil {
			err = fmt.Errorf("%s: %s: %w", yamlfile.Position(path, s.key), s.key, err)
			if cure := rowsfile.Hint(err); cure != "" {
				err = usererr.WithHint(err, experimentfile.WithJobKeys(cure))
			}
			return err
		}
		room -= len(*s.set)
	}
	return nil
}

// readSet reads a public set and returns it in the form that every coordinator reads. It checks the
// rows before anything leaves this machine, because a wrong file may hold private data.
func readSet(
	path string, schema *schemas.Schema, format readers.Format, how readers.CSV, room int,
) ([]byte, error) {
	if schema.ImageInput() != "" {
		return readImageSet(path, schema, format, how, room)
	}
	set, err := readSmall(path, int64(room))
	if err != nil {
		return nil, err
	}
	how.Own = true
	plain := &fewBytes{left: mostPacking * room, full: tooLarge(path, int64(room))}
	rows, _, err := format.Plain(bytes.NewReader(set), path, schema, how, plain)
	switch {
	case err == nil && rows == 0:
		return nil, fmt.Errorf("%s has no rows", path)
	case err == nil && plain.text.Len() > room:
		return compress(plain.text.Bytes(), path, room)
	}
	return plain.text.Bytes(), err
}

// mostPacking is how many times its size a set may unpack to on a coordinator.
const mostPacking = 200

// fewBytes takes so many bytes.
type fewBytes struct {
	text bytes.Buffer
	left int
	full error
}

func (w *fewBytes) Write(b []byte) (int, error) {
	if w.left -= len(b); w.left < 0 {
		return 0, w.full
	}
	return w.text.Write(b)
}

// compress compresses a set that is too large otherwise.
func compress(set []byte, path string, room int) ([]byte, error) {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(set)
	if err = errors.Join(err, w.Close()); err == nil && (out.Len() > room || !unpacks(out.Bytes())) {
		err = tooLarge(path, int64(room))
	}
	return out.Bytes(), err
}

// unpacks reports whether a coordinator unpacks a compressed set to its end.
func unpacks(set []byte) bool {
	plain, err := readers.Decompress(bytes.NewReader(set))
	if err == nil {
		_, err = io.Copy(io.Discard, plain)
	}
	return err == nil
}
