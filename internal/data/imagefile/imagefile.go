// Package imagefile decodes PNG and JPEG files and resizes them to a fixed size. The result matches
// this Pillow code:
//
//	ImageOps.exif_transpose(image).convert("RGB").resize((width, height), Image.BILINEAR)
//
// Images are stretched, never cropped. Alpha channels and colour profiles are ignored. Files may be
// untrusted, so Open reads only the header. Callers can then check the memory needed with File.Fits
// before they call File.Decode.
package imagefile

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
)

// Limits on an image file. They are large enough for a 50-megapixel phone photo.
const (
	MaxBytes  = 64 << 20
	maxPixels = 64 << 20
	maxSide   = 1 << 15
)

// Size is the size of decoded images. Channels is 1 for grey, or 3 for red, green and blue.
type Size struct{ Height, Width, Channels int }

// SizeOf converts a shape of [height, width] or [height, width, channels] to a Size.
func SizeOf(shape []int) Size {
	if len(shape) == 2 {
		return Size{shape[0], shape[1], 1}
	}
	return Size{shape[0], shape[1], shape[2]}
}

// Values returns the number of bytes in a decoded image.
func (s Size) Values() int { return s.Height * s.Width * s.Channels }

// File is a PNG or JPEG file whose header is within the limits.
type File struct {
	bytes       []byte
	config      image.Config
	orientation int  // EXIF orientation from 1 to 8, or 0 if absent
	jpeg        bool // true for JPEG, false for PNG
	passes      bool // true for a progressive JPEG or an interlaced PNG
	tables      bool // true if the JPEG contains Huffman tables
	restarts    bool // true if the JPEG contains restart markers
}

// ErrFormat is wrapped by errors about data that is not in any recognised image format.
var ErrFormat = errors.New("not a PNG or JPEG file")

const (
	pngMagic  = "\x89PNG\r\n\x1a\n"
	jpegMagic = "\xff\xd8\xff"
)

// Open parses the header of an image file. The returned File retains the slice. Errors reveal
// nothing about the file except its format and size.
func Open(file []byte) (f *File, err error) {
	f = &File{bytes: file, jpeg: has(file, 0, jpegMagic)}
	switch other := otherFormat(file); {
	case len(file) > MaxBytes:
		return nil, fmt.Errorf("the image is larger than %d MiB; scale it down", MaxBytes>>20)
	case f.jpeg:
		if f.config, err = jpeg.DecodeConfig(bytes.NewReader(file)); err == nil {
			err = f.readSegments()
		}
	case has(file, 0, pngMagic):
		const interlaceAt = 28
		f.config, err = png.DecodeConfig(bytes.NewReader(file))
		f.passes, f.orientation = !has(file, interlaceAt, "\x00"), pngOrientation(file)
	case other != "":
		return nil, fmt.Errorf("the image is %s; expected PNG or JPEG; convert it, for example with "+
			"ImageMagick: magick mogrify -format jpg FILE", other)
	default:
		return nil, ErrFormat
	}
	if err != nil {
		return nil, f.damaged(err)
	}
	w, h := f.config.Width, f.config.Height
	if min(w, h) < 1 || max(w, h) > maxSide || w*h > maxPixels {
		return nil, fmt.Errorf("the image has %d × %d pixels; expected 1 to %d per side and at most %d "+
			"million in total; scale it down", w, h, maxSide, maxPixels/1_000_000)
	}
	return f, nil
}

// Size returns the size of the upright image.
func (f *File) Size() Size {
	size := Size{f.config.Height, f.config.Width, 3}
	if f.orientation >= firstTransposed {
		size.Height, size.Width = size.Width, size.Height
	}
	if m := f.config.ColorModel; m == color.GrayModel || m == color.Gray16Model {
		size.Channels = 1
	}
	return size
}

// Has16Bits reports whether the file is a PNG with 16 bits per sample.
func (f *File) Has16Bits() bool {
	m := f.config.ColorModel
	return m == color.Gray16Model || m == color.RGBA64Model || m == color.NRGBA64Model
}

func has(file []byte, at int, text string) bool {
	return len(file) >= at+len(text) && string(file[at:at+len(text)]) == text
}

// otherFormat returns the format name of an image that is neither PNG nor JPEG, or "" if the format
// is not recognised.
func otherFormat(file []byte) string {
	for _, f := range []struct {
		name, magic string
		at          int
	}{
		{"WebP", "WEBPVP8", 8}, {"AVIF", "ftypavi", 4}, {"HEIC", "ftyphe", 4}, {"HEIC", "ftypmif1", 4},
		{"GIF", "GIF87a", 0}, {"GIF", "GIF89a", 0}, {"TIFF", "II*\x00", 0}, {"TIFF", "MM\x00*", 0},
		{"JPEG XL", "\xff\x0a", 0}, {"JPEG XL", "JXL \r\n", 4}, {"JPEG 2000", "jP  \r\n", 4},
		{"DICOM", "DICM", 128},
	} {
		if has(file, f.at, f.magic) {
			return f.name
		}
	}
	if has(file, 0, "BM") && has(file, 6, "\x00\x00\x00\x00") {
		return "BMP"
	}
	return ""
}

// damaged wraps a decoder's error in a message for the user. It returns nil if err is nil.
func (f *File) damaged(err error) error {
	if err == nil {
		return nil
	}
	format := "PNG"
	if f.jpeg {
		format = "JPEG"
	}
	return fmt.Errorf("the %s is damaged or uses an unsupported feature (%w); export the image again",
		format, err)
}

// Memory returns an upper bound on the bytes that Decode or DecodeDeep allocates.
func (f *File) Memory(to Size) int64 {
	// JPEG rounds the width and height up to whole blocks, so add one block to each. `tables` is a
	// fixed overhead in bytes.
	const block, tables = 32, 1 << 20
	w, h := int64(f.config.Width+block), int64(f.config.Height+block)
	narrowed := h * int64(max(to.Width, to.Height)*to.Channels)
	resized := narrowed + 2*int64(to.Values())
	if f.Has16Bits() {
		resized *= 2
	}
	deep := 2 * int64(to.Values())
	return w*h*f.pixelBytes() + resized + deep + 64*(w+h) + tables
}

// Fits returns an error if Decode may need more than `room` bytes of memory.
func (f *File) Fits(to Size, room int64) error {
	if need := f.Memory(to); need > room {
		return fmt.Errorf("an image of %d × %d pixels needs %d MiB to decode, but only %d MiB is "+
			"available; scale it down to %d × %d, or raise the node's memory",
			f.config.Width, f.config.Height,
			need>>20+1, room>>20, to.Width, to.Height)
	}
	return nil
}

// pixelBytes returns the maximum number of bytes per pixel that the standard library's decoder
// allocates.
func (f *File) pixelBytes() int64 {
	const coefficient = 4 // bytes per DCT coefficient; a progressive JPEG keeps one per sample
	samples, converted := int64(3), int64(0)
	switch m := f.config.ColorModel; {
	case !f.jpeg:
		samples = 4
		if f.Has16Bits() {
			samples = 8
		}
		if f.passes {
			return 2 * samples
		}
	case m == color.GrayModel:
		samples = 1
	case m == color.CMYKModel:
		samples, converted = 4, 4
	case m == color.RGBAModel:
		converted = 4
	}
	if f.passes {
		return samples*(1+coefficient) + converted
	}
	return samples + converted
}

// Decode decodes the image and resizes it to the given size. It returns the pixels in row-major
// order, with interleaved channels. Of a 16-bit sample, it keeps the upper 8 bits.
func (f *File) Decode(to Size) ([]byte, error) { return decodeWith(f, lineReader, to) }

// Decode16 is like Decode, but keeps all bits of a file for which Has16Bits is true.
func (f *File) Decode16(to Size) ([]uint16, error) { return decodeWith(f, lineReader16, to) }

func decodeWith[T sample](f *File, lines func(image.Image) func(int, []T), to Size) ([]T, error) {
	if to.Channels != 1 && to.Channels != 3 {
		return nil, fmt.Errorf("PNG and JPEG images can be decoded to 1 or 3 channels, not %d",
			to.Channels)
	}
	m, err := f.decode()
	if err != nil {
		return nil, err
	}
	stored := to
	if f.orientation >= firstTransposed {
		stored.Height, stored.Width = to.Width, to.Height
	}
	return upright(resize(m, lines(m), stored), to, f.orientation), nil
}

func (f *File) decode() (image.Image, error) {
	if f.jpeg {
		return f.decodeJPEG()
	}
	m, err := png.Decode(bytes.NewReader(f.bytes))
	return m, f.damaged(err)
}
