package imagefile

import (
	"image"
	"image/color"
)

// lineReader returns a function that writes line y of a decoded image to rgb as red, green and blue
// bytes. The alpha channel is ignored.
func lineReader(m image.Image) func(y int, rgb []byte) {
	switch m := m.(type) {
	case *image.Gray:
		return samples(m.Pix, m.Stride, 1, 0)
	case *image.Gray16:
		return samples(m.Pix, m.Stride, 2, 0)
	// RGBA has premultiplied alpha, but its bytes can be copied directly, because the decoders use
	// this type only for opaque images.
	case *image.RGBA:
		return samples(m.Pix, m.Stride, 4, 1)
	case *image.NRGBA:
		return samples(m.Pix, m.Stride, 4, 1)
	case *image.RGBA64:
		return samples(m.Pix, m.Stride, 8, 2)
	case *image.NRGBA64:
		return samples(m.Pix, m.Stride, 8, 2)
	case *image.YCbCr:
		return func(y int, rgb []byte) {
			luma := m.Y[y*m.YStride:]
			for x := range len(rgb) / 3 {
				at := m.COffset(x, y)
				rgb[3*x], rgb[3*x+1], rgb[3*x+2] = color.YCbCrToRGB(luma[x], m.Cb[at], m.Cr[at])
			}
		}
	case *image.CMYK:
		return func(y int, rgb []byte) {
			for x := range len(rgb) / 3 {
				c := m.CMYKAt(x, y)
				rgb[3*x], rgb[3*x+1], rgb[3*x+2] = color.CMYKToRGB(c.C, c.M, c.Y, c.K)
			}
		}
	}
	// The remaining case is a paletted image, whose pixels are converted one by one.
	return func(y int, rgb []byte) {
		for x := range len(rgb) / 3 {
			c := m.At(x, y)
			if plain, ok := c.(color.NRGBA); ok {
				rgb[3*x], rgb[3*x+1], rgb[3*x+2] = plain.R, plain.G, plain.B
				continue
			}
			r, g, b, _ := c.RGBA()
			rgb[3*x], rgb[3*x+1], rgb[3*x+2] = byte(r>>8), byte(g>>8), byte(b>>8)
		}
	}
}

// lineReader16 is like lineReader for an image with 16-bit samples.
func lineReader16(m image.Image) func(y int, rgb []uint16) {
	at := m.(image.RGBA64Image).RGBA64At
	if m, ok := m.(*image.NRGBA64); ok { // its RGBA64At would multiply by alpha
		at = func(x, y int) color.RGBA64 { return color.RGBA64(m.NRGBA64At(x, y)) }
	}
	return func(y int, rgb []uint16) {
		for x := range len(rgb) / 3 {
			c := at(x, y)
			rgb[3*x], rgb[3*x+1], rgb[3*x+2] = c.R, c.G, c.B
		}
	}
}

// samples returns a function that copies one line of raw pixel data to rgb. `line`, `pixel` and
// `channel` are strides: the distances in bytes from one line, pixel or channel to the next.
func samples(pix []byte, line, pixel, channel int) func(y int, rgb []byte) {
	return func(y int, rgb []byte) {
		for x := range len(rgb) / 3 {
			p := pix[y*line+x*pixel:]
			rgb[3*x], rgb[3*x+1], rgb[3*x+2] = p[0], p[channel], p[2*channel]
		}
	}
}

// toGrey puts the luma of each pixel (ITU-R BT.601) into the first third of rgb.
func toGrey[T sample](rgb []T) {
	for x := range len(rgb) / 3 {
		r, g, b := uint32(rgb[3*x]), uint32(rgb[3*x+1]), uint32(rgb[3*x+2])
		rgb[x] = T((19595*r + 38470*g + 7471*b + 1<<15) >> 16)
	}
}
