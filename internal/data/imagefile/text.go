package imagefile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"strings"
)

// OpenText opens an image file that is held in a string. The string may contain the raw file, its
// standard or URL-safe base64 encoding, or a data URL.
func OpenText(text string) (*File, error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the image is missing")
	}
	f, err := Open([]byte(text))
	if !errors.Is(err, ErrFormat) {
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
		f, err = Open(file)
	}
	if errors.Is(err, ErrFormat) {
		return nil, fmt.Errorf("%w, either raw or base64-encoded", err)
	}
	return f, err
}

// Text encodes pixels as a base64 PNG file. Decoding the file yields the same pixels.
func Text(pixels []byte, size Size) string {
	bounds := image.Rect(0, 0, size.Width, size.Height)
	var m image.Image = &image.Gray{Pix: pixels, Stride: size.Width, Rect: bounds}
	if size.Channels == 3 {
		rgba := image.NewRGBA(bounds)
		for i := range size.Width * size.Height {
			copy(rgba.Pix[4*i:], pixels[3*i:3*i+3])
			rgba.Pix[4*i+3] = 255
		}
		m = rgba
	}
	return encode(m)
}

// Text16 is like Text for 16-bit samples.
func Text16(samples []uint16, size Size) string {
	bounds := image.Rect(0, 0, size.Width, size.Height)
	if size.Channels == 1 {
		m := image.NewGray16(bounds)
		for i, s := range samples {
			m.SetGray16(i%size.Width, i/size.Width, color.Gray16{Y: s})
		}
		return encode(m)
	}
	m := image.NewRGBA64(bounds)
	for i := range size.Width * size.Height {
		rgb := samples[3*i:]
		m.SetRGBA64(i%size.Width, i/size.Width, color.RGBA64{R: rgb[0], G: rgb[1], B: rgb[2], A: 0xffff})
	}
	return encode(m)
}

// Resized returns the file as a base64 PNG file of the given size, with all its bits.
func (f *File) Resized(to Size) (string, error) {
	if f.Has16Bits() {
		samples, err := f.Decode16(to)
		if err != nil {
			return "", err
		}
		return Text16(samples, to), nil
	}
	pixels, err := f.Decode(to)
	if err != nil {
		return "", err
	}
	return Text(pixels, to), nil
}

func encode(m image.Image) string {
	var file bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&file, m); err != nil {
		panic(err) // encoding a non-empty image cannot fail
	}
	return base64.StdEncoding.EncodeToString(file.Bytes())
}

// PackedText encodes an image as a base64 PNG file. The image's pixels must have been packed with
// Pack.
func PackedText(values []float64, size Size) string {
	pixels := make([]byte, size.Values())
	Unpack(values, pixels, 1)
	return Text(pixels, size)
}
