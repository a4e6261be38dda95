package data

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strings"

	"choir.example/internal/leaf/imagefile"
)

// A column of kind Image holds all pixels of an image, as bytes. Each of its values in a row is a
// whole number with PackedPixels of them, the first in the lowest bits. So code that copies, hashes
// or compares rows needs to know nothing of images. The column has no statistics.

// PackedPixels is the number of bytes in a value of an image column.
const PackedPixels = 6

// ImageName is the name of an image in files and requests, unless its column has another.
const ImageName = "image"

// pack writes pixels into the column's values in a row.
func pack(pixels []byte, into []float64) {
	for i := range into {
		var bits uint64
		for k, p := range pixels[i*PackedPixels : min((i+1)*PackedPixels, len(pixels))] {
			bits |= uint64(p) << (8 * k)
		}
		into[i] = float64(bits)
	}
}

// unpack reverses pack, and multiplies each pixel by a factor.
func unpack[T byte | float32](values []float64, into []T, factor T) {
	for i, x := range values {
		bits, part := uint64(x), into[i*PackedPixels:min((i+1)*PackedPixels, len(into))]
		for k := range part {
			part[k] = T(byte(bits>>(8*k))) * factor
		}
	}
}

// checkPixels returns an error unless pack can have written the values.
func (c *Column) checkPixels(values []float64) error {
	left := pixelsOf(c.Shape)
	for _, x := range values {
		limit := float64(uint64(1) << (8 * min(left, PackedPixels)))
		if math.Signbit(x) || !(x < limit) || x != math.Trunc(x) {
			return errors.New("its values are not the pixels of an image")
		}
		left -= PackedPixels
	}
	return nil
}

// imageFeatures writes the pixels of each row as shares of 255, with the bits that numeric columns
// would give. The arguments are those of columnStats.features.
func (c *Column) imageFeatures(rows []Row, from int, x []float32, width int) {
	for k, row := range rows {
		unpack(row[from:from+c.values()], x[k*width:][:pixelsOf(c.Shape)], 1./255)
	}
}

// readImage reads a PNG or JPEG file, or its base64, into the column's values in a row.
func (c *Column) readImage(text string, into []float64) error {
	pixels, err := decodeImage(text, c.Shape)
	if err == nil {
		pack(pixels, into)
	}
	return err
}

func decodeImage(text string, shape []int) ([]byte, error) {
	f, err := OpenImage(text)
	if err != nil {
		return nil, err
	}
	return f.Decode(ImageSize(shape))
}

// ImageSize returns the size for a valid Schema.Image.
func ImageSize(shape []int) imagefile.Size {
	return imagefile.Size{Height: shape[0], Width: shape[1], Channels: pixelsOf(shape[2:])}
}

// OpenImage reads the header of an image that is given as its file, as the file's base64 in either
// alphabet, or as a data URL.
func OpenImage(text string) (*imagefile.File, error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the value is missing")
	}
	f, err := imagefile.Open([]byte(text))
	if !errors.Is(err, imagefile.ErrFormat) {
		return f, err
	}
	if text = strings.TrimSpace(text); strings.HasPrefix(text, "data:") {
		_, text, _ = strings.Cut(text, ";base64,")
	}
	alphabet := base64.RawStdEncoding
	if strings.ContainsAny(text, "-_") {
		alphabet = base64.RawURLEncoding
	}
	if file, bad := alphabet.DecodeString(strings.TrimRight(text, "=")); bad == nil {
		f, err = imagefile.Open(file)
	}
	if errors.Is(err, imagefile.ErrFormat) {
		return nil, fmt.Errorf("%w, nor the base64 of one", err)
	}
	return f, err
}

// imageText returns the column's values as the base64 of a PNG file.
func (c *Column) imageText(values []float64) string {
	pixels := make([]byte, pixelsOf(c.Shape))
	unpack(values, pixels, 1)
	return base64.StdEncoding.EncodeToString(imagefile.PNG(pixels, ImageSize(c.Shape)))
}
