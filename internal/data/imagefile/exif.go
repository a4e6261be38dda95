package imagefile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"regexp"
)

// pngOrientation returns the orientation in the EXIF data of a PNG, or else in its XMP. The chunks
// may stand before or after the pixels.
func pngOrientation(file []byte) int {
	const frame = 12 // length, type and checksum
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

var xmpTag = regexp.MustCompile(`tiff:Orientation(?:="|>)([1-8])`) // as Pillow searches it

// xmpOrientation returns the orientation in XMP data, or 0.
func xmpOrientation(xmp []byte) int {
	if found := xmpTag.FindSubmatch(xmp); found != nil {
		return int(found[1][0] - '0')
	}
	return 0
}

// orientationIn returns the orientation in the first directory of EXIF data. It is 0 if there is
// none, or if the data are damaged: viewers show such an image as it is stored.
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

// firstTransposed is the first orientation whose stored lines are the columns of the image.
const firstTransposed = 5

// upright turns and mirrors stored pixels into an image of the given size.
func upright(stored []byte, to Size, orientation int) []byte {
	if orientation <= 1 {
		return stored
	}
	c := to.Channels
	right, down, first := c, to.Width*c, 0 // steps in stored, and the place of the top left pixel
	if orientation >= firstTransposed {
		right, down = to.Height*c, c
	}
	if o := orientation; o == 2 || o == 3 || o == 6 || o == 7 {
		first, right = first+(to.Width-1)*right, -right
	}
	if o := orientation; o == 3 || o == 4 || o == 7 || o == 8 {
		first, down = first+(to.Height-1)*down, -down
	}
	out := make([]byte, 0, len(stored))
	for y := range to.Height {
		for x := range to.Width {
			out = append(out, stored[first+y*down+x*right:][:c]...)
		}
	}
	return out
}
