package imagefile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"regexp"
)

// pngOrientation returns the orientation from a PNG's EXIF data, falling back to its XMP data.
// These chunks may come before or after the pixel data.
func pngOrientation(file []byte) int {
	const frame = 12 // bytes per chunk for its length, type and checksum
	var exif, xmp int
	for b := file[len(pngMagic):]; len(b) >= frame && !has(b, 4, "IEND"); {
		length := uint64(binary.BigEndian.Uint32(b))
		if length > uint64(len(b)-frame) {
			break
		}
		switch chunk := b[8:][:length]; {
		case has(b, 4, "eXIf"):
			exif = orientationIn(bytes.TrimPrefix(chunk, []byte(exifMark)))
		case has(b, 4, "iTXtXML:com.adobe.xmp\x00"), has(b, 4, "tEXtXML:com.adobe.xmp\x00"):
			xmp = xmpOrientation(chunk)
		}
		b = b[frame+length:]
	}
	return cmp.Or(exif, xmp)
}

const exifMark, xmpMark = "Exif\x00\x00", "http://ns.adobe.com/xap/1.0/\x00"

var xmpTag = regexp.MustCompile(`tiff:Orientation(?:="|>)([1-8])`) // the pattern that Pillow uses

// xmpOrientation returns the orientation in XMP data, or 0 if there is none.
func xmpOrientation(xmp []byte) int {
	if found := xmpTag.FindSubmatch(xmp); found != nil {
		return int(found[1][0] - '0')
	}
	return 0
}

// orientationIn returns the orientation in the first image file directory (IFD) of EXIF data. It
// returns 0 if the tag is missing or the data is corrupt, because viewers display such images
// unrotated.
func orientationIn(tiff []byte) int {
	const tag, short, entry = 0x0112, 3, 12
	var order binary.ByteOrder = binary.BigEndian
	if has(tiff, 0, "II") {
		order = binary.LittleEndian
	}
	if len(tiff) < 8 || uint64(order.Uint32(tiff[4:]))+2 > uint64(len(tiff)) {
		return 0
	}
	b := tiff[order.Uint32(tiff[4:]):]
	n, b := order.Uint16(b), b[2:]
	for ; n > 0 && len(b) >= entry; n, b = n-1, b[entry:] {
		if o := order.Uint16(b[8:]); order.Uint16(b) == tag && order.Uint16(b[2:]) == short && o <= 8 {
			return int(o)
		}
	}
	return 0
}

// firstTransposed is the lowest EXIF orientation in which rows and columns are swapped.
const firstTransposed = 5

// upright rotates and mirrors an image's pixels as its EXIF orientation specifies. The given size
// is that of the result, after any rotation.
func upright[T sample](stored []T, to Size, orientation int) []T {
	if orientation <= 1 {
		return stored
	}
	c := to.Channels
	// `first` is the input offset of the pixel that becomes the output's top left corner. `right`
	// and `down` are the input strides for moving one pixel right or down in the output. All three
	// are in samples.
	right, down, first := c, to.Width*c, 0
	if orientation >= firstTransposed {
		right, down = to.Height*c, c
	}
	if o := orientation; o == 2 || o == 3 || o == 6 || o == 7 {
		first, right = first+(to.Width-1)*right, -right
	}
	if o := orientation; o == 3 || o == 4 || o == 7 || o == 8 {
		first, down = first+(to.Height-1)*down, -down
	}
	out := make([]T, 0, len(stored))
	for y := range to.Height {
		for x := range to.Width {
			out = append(out, stored[first+y*down+x*right:][:c]...)
		}
	}
	return out
}
