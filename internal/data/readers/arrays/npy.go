package arrays

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/encoding/float16"
	"choir.example/internal/encoding/npy"
)

// array is the content of a .npy file; see numpy.lib.format.
type array struct {
	kind    byte // as in numpy.dtype.kind
	size    int  // bytes per value
	order   binary.ByteOrder
	shape   []int
	strides []int // in values
	data    []byte
}

var npyType = regexp.MustCompile(`^[<>|](b1|[iu][1248]|f[248]|[US][1-9]\d{0,3})$`)

// readArray reads a .npy file of the given size. It allocates the data only if the header agrees
// with that size.
func readArray(r io.Reader, size int64) (*array, error) {
	rest := &io.LimitedReader{R: r, N: size}
	header, err := readHeader(rest)
	if err != nil {
		return nil, err
	}
	a, err := parseHeader(header, rest.N)
	if err != nil {
		return nil, err
	}
	if err := CheckMemory(rest.N); err != nil {
		return nil, err
	}
	a.data = make([]byte, rest.N)
	if _, err := io.ReadFull(rest, a.data); err != nil {
		return nil, grid.ErrDamaged
	}
	// A zip reader verifies the checksum at the end of the file.
	if _, err := io.Copy(io.Discard, r); err != nil {
		return nil, grid.ErrDamaged
	}
	return a, nil
}

// readHeader reads a .npy file up to its data, and returns the header's text.
func readHeader(r io.Reader) (string, error) {
	var start [12]byte // magic string, version, and a header length of two or four bytes
	_, err := io.ReadFull(r, start[:10])
	if err == nil && start[6] > 1 {
		_, err = io.ReadFull(r, start[10:])
	}
	length := binary.LittleEndian.Uint32(start[8:])
	if err != nil || string(start[:6]) != "\x93NUMPY" || length > 1<<16 {
		return "", grid.ErrDamaged
	}
	header := make([]byte, length)
	if _, err := io.ReadFull(r, header); err != nil {
		return "", grid.ErrDamaged
	}
	return string(header), nil
}

// parseHeader returns an array without data. The header must describe exactly dataBytes bytes.
func parseHeader(header string, dataBytes int64) (*array, error) {
	h, ok := npy.ParseHeader(header)
	switch {
	case !ok:
		return nil, grid.ErrDamaged
	case strings.HasPrefix(h.Type, "|O"):
		return nil, errors.New("an object array is a pickle, which choir never reads; save it with " +
			`.astype("float32") or .astype(str)`)
	case !npyType.MatchString(h.Type):
		return nil, fmt.Errorf("the dtype is %.40q; expected integers, floats, booleans or strings",
			h.Type)
	}
	a := &array{kind: h.Type[1], order: binary.LittleEndian, shape: h.Shape}
	if h.Type[0] == '>' {
		a.order = binary.BigEndian
	}
	a.size, _ = strconv.Atoi(h.Type[2:])
	if a.kind == 'U' {
		a.size *= 4
	}
	bytes := float64(a.size) // a float cannot wrap around
	for _, side := range a.shape {
		bytes *= float64(side)
	}
	if bytes != float64(dataBytes) {
		return nil, fmt.Errorf("%d bytes do not match the shape %v: %w", dataBytes, a.shape,
			grid.ErrDamaged)
	}
	axes := slices.Backward(a.shape)
	if h.Fortran {
		axes = slices.All(a.shape)
	}
	a.strides = make([]int, len(a.shape))
	stride := 1
	for axis, side := range axes {
		a.strides[axis], stride = stride, stride*side
	}
	return a, nil
}

func (a *array) labelType() LabelType {
	switch a.kind {
	case 'U', 'S':
		return Strings
	case 'f':
		return Floats
	}
	return Integers
}

// bits returns the bits of the i-th stored number.
func (a *array) bits(i int) uint64 {
	switch a.size {
	case 1:
		return uint64(a.data[i])
	case 2:
		return uint64(a.order.Uint16(a.data[2*i:]))
	case 4:
		return uint64(a.order.Uint32(a.data[4*i:]))
	}
	return a.order.Uint64(a.data[8*i:])
}

func (a *array) signed(i int) int64 {
	unused := 64 - 8*a.size
	return int64(a.bits(i)<<unused) >> unused
}

func (a *array) number(i int) float64 {
	switch {
	case a.kind == 'i':
		return float64(a.signed(i))
	case a.size == 1:
		return float64(a.data[i])
	case a.kind == 'u':
		return float64(a.bits(i))
	case a.size == 2:
		return float16.Decode(uint16(a.bits(i)))
	case a.size == 4:
		return float64(math.Float32frombits(uint32(a.bits(i))))
	}
	return math.Float64frombits(a.bits(i))
}

// text returns the i-th stored value without rounding, so that 64-bit ids stay distinct. It returns
// "" for NaN.
func (a *array) text(i int) string {
	switch a.kind {
	case 'i':
		return strconv.FormatInt(a.signed(i), 10)
	case 'u', 'b':
		return strconv.FormatUint(a.bits(i), 10)
	case 'f':
		return grid.Float(a.number(i), 64).Text
	case 'S':
		return strings.TrimRight(string(a.data[i*a.size:][:a.size]), "\x00")
	}
	var runes []rune
	for b := range slices.Chunk(a.data[i*a.size:][:a.size], 4) {
		runes = append(runes, rune(a.order.Uint32(b)))
	}
	return strings.TrimRight(string(runes), "\x00")
}
