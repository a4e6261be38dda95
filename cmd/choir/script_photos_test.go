package main

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"

	"github.com/rogpeppe/go-internal/testscript"
)

// photos DIR N writes N noisy images into each of DIR/red and DIR/blue, alternating between PNGs of
// 224 × 224 pixels and larger JPEGs.
func photos(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	for channel, class := range map[int]string{0: "red", 2: "blue"} {
		var seed [32]byte
		copy(seed[:], args[0]+class)
		chance := rand.NewChaCha8(seed)
		dir := filepath.Join(ts.MkAbs(args[0]), class)
		ts.Check(os.MkdirAll(dir, 0o700))
		for i := range n {
			m := image.NewRGBA(image.Rect(0, 0, 224+i%2*96, 224+i%2*16))
			_, _ = chance.Read(m.Pix)
			for k := range m.Pix {
				m.Pix[k] /= 8
			}
			for k := 0; k < len(m.Pix); k += 4 {
				m.Pix[k+channel], m.Pix[k+3] = m.Pix[k+channel]+200, 255
			}
			var file bytes.Buffer
			if i%2 == 0 {
				ts.Check(png.Encode(&file, m))
			} else {
				ts.Check(jpeg.Encode(&file, m, nil))
			}
			name := fmt.Sprint(i, []string{".png", ".jpg"}[i%2])
			ts.Check(os.WriteFile(filepath.Join(dir, name), file.Bytes(), 0o600))
		}
	}
}
