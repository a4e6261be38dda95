package jobfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"os"

	"choir.example/cmd/choir/internal/workflow/modelcompress"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// SameFile reports whether two paths refer to the same file.
func SameFile(a, b string) bool {
	x, err := os.Stat(a)
	y, other := os.Stat(b)
	return err == nil && other == nil && os.SameFile(x, y)
}

// readPublic reads the public rows for distillation and adds them to req. The rows are used to
// train a student from the model given to choir model push. The validation rows must already be in
// req.
func (p *Pushed) readPublic(req *choirv1.SubmitJobRequest) (err error) {
	if p.Public == "" && !p.WantsStudent {
		return nil
	}
	s, same := p.Model.Schema, SameFile(p.Public, p.Validation)
	limit := p.maxSetBytes()
	if same || p.Public == "" && p.Validation != "" {
		return p.splitValidation(req, limit, same)
	} else if p.Public == "" {
		return nil
	}
	how := p.CSV
	how.Unlabelled, limit = true, limit-len(req.Validation)
	req.Public, err = readSet(p.Public, s, p.Format, how, limit)
	if errors.Is(err, errTooLarge) {
		return usererr.WithHint(err, "to use more rows, distil the student model on this machine with "+
			"choir model compress --public FILE --out DIR, then push DIR/student.safetensors")
	} else if err != nil {
		return err
	}
	public := rowsOfSet(s, req.Public)
	switch own, _ := modelcompress.Unshared(s, public, rowsOfSet(s, req.Validation)); len(own) {
	case len(public):
	case 0:
		req.Public = nil
		err = p.splitValidation(req, p.maxSetBytes(), true)
	default:
		req.Public, err = selectRows(req.Public, own, p.Public, limit)
	}
	return err
}

// rowsOfSet parses the rows of an encoded public data set, which must already have been validated.
// It returns nil if the data set is empty.
func rowsOfSet(s *schemas.Schema, set []byte) (rows []schemas.Row) {
	how := readers.CSV{Numbers: dialects.NumbersPoint, Unlabelled: true, AsIs: true}
	_, _ = how.Read(bytes.NewReader(set), "set", s, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	})
	return rows
}

// splitValidation moves some of the validation rows to the public rows that are used for
// distillation. modelcompress.SplitValidation decides which rows to move.
func (p *Pushed) splitValidation(req *choirv1.SubmitJobRequest, limit int, requested bool) error {
	lines, err := linesOfSet(req.Validation)
	if err != nil {
		return err
	}
	split := modelcompress.SplitValidation(p.Model.Schema, len(lines)-1, requested)
	if split.Note != "" {
		fmt.Fprintln(p.Stderr, split.Note)
	}
	if len(split.Train) == 0 {
		return nil
	}
	if req.Public, err = selectRows(req.Validation, split.Train, p.Validation, limit); err != nil {
		return err
	}
	req.Validation, err = selectRows(req.Validation, split.Gate, p.Validation, limit)
	return err
}

func linesOfSet(set []byte) ([][]string, error) {
	plain, err := readers.Decompress(bytes.NewReader(set))
	if err != nil {
		return nil, err
	}
	return csv.NewReader(plain).ReadAll()
}

// selectRows returns an encoded data set with only the given rows. `path` names it in errors.
func selectRows(set []byte, indices []int, path string, limit int) ([]byte, error) {
	lines, err := linesOfSet(set)
	if err != nil {
		return nil, err
	}
	some := [][]string{lines[0]}
	for _, i := range indices {
		some = append(some, lines[i+1])
	}
	var out bytes.Buffer
	if err := csvwriter.Verbatim(&out).WriteAll(some); err != nil {
		return nil, err
	}
	return compress(out.Bytes(), path, limit)
}
