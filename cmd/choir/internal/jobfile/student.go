package jobfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/usererr"
	"choir.example/model"
	modelcompress "choir.example/model/compress"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// A student must not be gated on rows that it has learnt from: it has been told its teacher's
// answers to them.

// fewestDivided is the number of validation rows from which half of them may teach.
const fewestDivided = 40

// Divide says which of n validation rows teach a student that has no other public rows, and which
// measure the variants. If synthetic rows will do, none teach unless the user has asked for it. It
// tells talk what it decided.
func Divide(talk io.Writer, s *schemas.Schema, n int, asked bool) (teach, gate []int) {
	order, half := rand.New(rand.NewPCG(1, 1)).Perm(n), 0
	gathers := slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Of != "" })
	switch {
	case modelcompress.Synthesises(s) && !asked:
	case gathers || n < fewestDivided: // half of a history is no history
		fmt.Fprintln(talk, "no validation rows can be spared for a student; give others with --public")
	default:
		half = n / 2
		fmt.Fprintf(talk, "the student learns from %d validation rows, and the other %d measure the "+
			"variants; more rows in --public make it better\n", half, n-half)
	}
	return slices.Sorted(slices.Values(order[:half])), slices.Sorted(slices.Values(order[half:]))
}

// SameFile reports whether two paths name one file.
func SameFile(a, b string) bool {
	x, err := os.Stat(a)
	y, other := os.Stat(b)
	return err == nil && other == nil && os.SameFile(x, y)
}

// WarnOfOverlap warns if most validation rows are among the public ones. Some may be by chance.
func WarnOfOverlap(talk io.Writer, s *schemas.Schema, public, validation []schemas.Row) {
	seed, place := maphash.MakeSeed(), s.LabelPlace()
	hash := func(row schemas.Row) uint64 {
		var h maphash.Hash
		h.SetSeed(seed)
		for i, v := range row {
			if i != place && !math.IsNaN(v) {
				maphash.WriteComparable(&h, [2]float64{float64(i), v})
			}
		}
		return h.Sum64()
	}
	unseen := map[uint64]bool{}
	for _, row := range validation {
		unseen[hash(row)] = true
	}
	all := len(unseen)
	for _, row := range public {
		delete(unseen, hash(row))
	}
	if len(unseen) < all/2 {
		fmt.Fprintf(talk, "warning: %d of %d different validation rows are public ones too, so the "+
			"student will seem better than it is; keep the two files apart\n", all-len(unseen), all)
	}
}

// HasWeights reports whether a model can be quantised and pruned.
func HasWeights(m *model.Model) bool {
	return family.Part(m.Network.Family()).Has(capability.Compression)
}

// readPublic adds the rows that the student of a push learns from, after the validation rows.
func (p *Pushed) readPublic(req *choirv1.SubmitJobRequest) (err error) {
	if p.Public == "" && !p.WantsStudent {
		return nil
	}
	s, same := p.Model.Schema, SameFile(p.Public, p.Validation)
	room := p.room()
	if same || p.Public == "" && p.Validation != "" {
		return p.divide(req, room, same)
	} else if p.Public == "" {
		return nil
	}
	how := p.How
	how.Unlabelled, room = true, room-len(req.Validation)
	req.Public, err = readSet(p.Public, s, p.Format, how, room)
	if errors.Is(err, errTooLarge) {
		return usererr.WithHint(err, "for more rows make the student here, with choir model compress "+
			"--public FILE --out DIR, and push DIR/student.safetensors")
	} else if err != nil {
		return err
	}
	WarnOfOverlap(p.Talk, s, rowsOfSet(s, req.Public), rowsOfSet(s, req.Validation))
	return nil
}

// rowsOfSet returns the rows of a set that readSet has checked; none if it is empty.
func rowsOfSet(s *schemas.Schema, set []byte) (rows []schemas.Row) {
	how := data.CSV{Numbers: data.NumbersPoint, Unlabelled: true, AsIs: true}
	_, _ = how.Read(bytes.NewReader(set), "set", s, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	})
	return rows
}

// divide moves validation rows to the public set, as Divide says.
func (p *Pushed) divide(req *choirv1.SubmitJobRequest, room int, asked bool) error {
	plain, err := data.Decompress(bytes.NewReader(req.Validation))
	if err != nil {
		return err
	}
	lines, err := csv.NewReader(plain).ReadAll()
	if err != nil {
		return err
	}
	teach, gate := Divide(p.Talk, p.Model.Schema, len(lines)-1, asked)
	if len(teach) == 0 {
		return nil
	}
	for set, indices := range map[*[]byte][]int{&req.Public: teach, &req.Validation: gate} {
		some := [][]string{lines[0]}
		for _, i := range indices {
			some = append(some, lines[i+1])
		}
		var out bytes.Buffer
		if err := csv.NewWriter(&out).WriteAll(some); err != nil {
			return err
		}
		if *set, err = compress(out.Bytes(), p.Validation, room); err != nil {
			return err
		}
	}
	return nil
}
