package shadow

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/entropy"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/parallel"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// versionTiles is the first byte of a difference in which each tile has its own step. The step 0
// means that the tile's new values follow as they are.
const versionTiles = 3

// stepAtBudget is the step that needs 1.75 bits for normally distributed values, as a multiple of
// their root mean square. Other values with the same root mean square need fewer.
const stepAtBudget = 1.5

// maxExtraBits limits the precision that a small model gets from its larger budget. The integers
// thus stay far below the bound at which they would be clamped.
const maxExtraBits = 6

type tileScratch struct {
	floats [tiles.Size]float32
	ints   [tiles.Size]int32
	bytes  []byte
}

var tileScratches parallel.Pool[tileScratch]

// advanceTiles implements Advance for the trained parameters of a round with tiles. It copies exact
// tiles that have changed, and rounds each other tile's residual with a step of its own.
//
// ok is false if the model is not compressible. Nodes then download the model itself.
func advanceTiles(
	file, exact []byte, tensors []tiles.FileTensor, plan *tiles.Plan,
) (difference []byte, ok bool) {
	all := plan.TilesOfFile(tensors)
	if !plan.IsCompressible() || len(all) == 0 || 4*all[len(all)-1].To != len(file) {
		return nil, false
	}
	extraBits := 8*float64(Budget(plan.Rounded()))/float64(plan.Rounded()) - 1.75
	ratio := math.Ldexp(stepAtBudget, -int(min(max(extraBits, 0), maxExtraBits)))
	chunks := make([][]byte, len(all))
	err := parallel.For(len(all), &tileScratches, func(i int, s *tileScratch) error {
		t := all[i]
		old := file[4*t.From : 4*t.To]
		next := exact[4*t.From : 4*t.To]
		residual := s.floats[:t.Len()]
		q := s.ints[:t.Len()]
		copy(raw.Bytes(residual), next)
		kernel.Axpy(residual, -1, raw.Floats(old))
		step := float32(max(ratio*tiles.RMS(residual), minTileStep))
		if t.Exact && !bytes.Equal(old, next) || !(step <= maxMagnitude) {
			chunks[i] = append(make([]byte, 4, 4+len(next)), next...)
			copy(old, next)
			return nil
		}
		kernel.ToFixed(q, residual, 1/float64(step), 1<<20)
		s.bytes = binary.LittleEndian.AppendUint32(s.bytes[:0], math.Float32bits(step))
		s.bytes = entropy.Append(s.bytes, q)
		chunks[i] = slices.Clone(s.bytes)
		s.add(old, q, step)
		return nil
	})
	w := canon.Writer{Buf: []byte{versionTiles}}
	w.Uint(uint64(len(all)))
	for i, t := range all {
		w.Uint(uint64(t.Len()))
		w.Bytes(chunks[i])
	}
	return w.Buf, err == nil
}

// trainedTensors returns the tensors that lie within the first `trained` bytes of a model file's
// data, in the file's order. It omits empty tensors.
func trainedTensors(file []byte, trained int, network *model.Network) (all []tiles.FileTensor) {
	f, err := safetensors.Read(file)
	if err != nil {
		return nil
	}
	// A network's file orders its tensors by name. A trainer's has the order of its updates.
	starts := map[string]int{}
	if !family.Part(network.Family()).Has(capability.Trainer) {
		start := 0
		for _, t := range network.Tensors() {
			if !t.Frozen {
				starts[t.Name] = start
				start += t.Len()
			}
		}
	}
	// Each body is a view of the file, so an earlier one has the greater capacity.
	slices.SortFunc(f.Tensors,
		func(a, b safetensors.Tensor) int { return cmp.Compare(cap(b.Body), cap(a.Body)) })
	at := 0
	for _, t := range f.Tensors {
		start, isNamed := starts[t.Name]
		if !isNamed {
			start = at / 4
		}
		at += len(t.Body)
		if at <= trained && len(t.Body) > 0 {
			all = append(all, tiles.FileTensor{Len: len(t.Body) / 4, Start: start})
		}
	}
	return all
}

// minTileStep keeps a step a normal float32.
const minTileStep = 0x1p-100

// add adds q × step to the float32 values in span.
func (s *tileScratch) add(span []byte, q []int32, step float32) {
	if raw.IsZero(q) {
		return
	}
	change := s.floats[:len(q)]
	kernel.FromFixed(change, q, float64(step))
	x := raw.Floats(span)
	kernel.Add(x, x, change)
	// x is a copy if the file is not aligned in memory. Otherwise this has no effect.
	copy(span, raw.Bytes(x))
}

// applyTiles decodes the next difference, and applies it to the tensor data of a model file.
func (a *applier) applyTiles(body []byte) error {
	r := canon.NewReader(a.rest[1:])
	type piece struct{ span, chunk []byte }
	var pieces []piece
	for count := r.Len(6); len(pieces) < count; {
		length := r.Uint()
		chunk := r.Bytes()
		if length > tiles.Size || 4*int(length) > len(body) || len(chunk) < 4 {
			return errTruncated
		}
		pieces = append(pieces, piece{body[:4*length], chunk})
		body = body[4*length:]
	}
	if r.Err() != nil {
		return errTruncated
	}
	a.rest = r.Next(r.Left())
	return parallel.For(len(pieces), &tileScratches, func(i int, s *tileScratch) error {
		span := pieces[i].span
		values := pieces[i].chunk[4:]
		step := math.Float32frombits(binary.LittleEndian.Uint32(pieces[i].chunk))
		if step == 0 && len(values) == len(span) {
			copy(span, values)
			return nil
		}
		q := s.ints[:len(span)/4]
		rest, err := entropy.Decode(q, values)
		if err != nil || len(rest) > 0 || !(step >= minTileStep && step <= maxMagnitude) {
			return errors.New("a tile of the model difference is corrupt")
		}
		s.add(span, q, step)
		return nil
	})
}
