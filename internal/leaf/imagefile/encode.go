package imagefile

import (
	"bytes"
	"image"
	"image/png"
)

// PNG returns a file from which Decode gets the same pixels.
func PNG(pixels []byte, size Size) []byte {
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
	var file bytes.Buffer
	if err := png.Encode(&file, m); err != nil {
		panic(err) // an image with pixels always encodes
	}
	return file.Bytes()
}
