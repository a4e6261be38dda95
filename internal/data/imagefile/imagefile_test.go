package imagefile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

func read(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func decode(file []byte, to Size) ([]byte, error) {
	f, err := Open(file)
	if err != nil {
		return nil, err
	}
	return f.Decode(to)
}

// pillow returns the pixels in a file that make.py wrote. It does not use this package's code.
func pillow(t *testing.T, path string) (pixels []byte, size Size) {
	m, err := png.Decode(bytes.NewReader(read(t, path)))
	if err != nil {
		t.Fatal(err)
	}
	size = Size{m.Bounds().Dy(), m.Bounds().Dx(), 3}
	if m.ColorModel() == color.GrayModel {
		size.Channels = 1
	}
	for i := range size.Height * size.Width {
		r, g, b, _ := m.At(i%size.Width, i/size.Width).RGBA()
		pixels = append(pixels, []byte{byte(r), byte(g), byte(b)}[:size.Channels]...)
	}
	return pixels, size
}

// A PNG decodes to exactly Pillow's pixels. A JPEG only comes close, because decoders round
// differently and libjpeg smooths colours.
func TestPixelsAreThoseOfPillow(t *testing.T) {
	dir := cmp.Or(tier.Setting("SAMPLES"), "testdata")
	wants, _ := filepath.Glob(filepath.Join(dir, "*.want.png"))
	if len(wants) == 0 {
		t.Fatal("no samples")
	}
	for _, path := range wants {
		want, size := pillow(t, path)
		name := strings.TrimSuffix(path, ".want.png")
		got, err := decode(read(t, name), size)
		if err != nil || len(got) != len(want) {
			t.Fatalf("%s: %d values, want %d: %v", name, len(got), len(want), err)
		}
		sum, worst := 0, 0
		for i := range got {
			d := max(int(got[i])-int(want[i]), int(want[i])-int(got[i]))
			sum, worst = sum+d, max(worst, d)
		}
		mean := float64(sum) / float64(len(got))
		t.Logf("%s: off by %.2f of 255 on average, and by %d at most", name, mean, worst)
		if strings.HasSuffix(name, ".png") && worst > 0 || mean > 1 {
			t.Errorf("%s differs from Pillow", name)
		}
	}
}

func TestProgressiveJPEGWithRestartsNamesItsFix(t *testing.T) {
	_, err := decode(read(t, "testdata/progressive-restarts.jpg"), Size{4, 4, 3})
	if err == nil || !strings.Contains(err.Error(), "jpegtran") {
		t.Error(err)
	}
}

func TestSixteenBitsOfColour(t *testing.T) {
	for _, alpha := range []uint16{0, 0xffff} { // the decoder returns a different type for each
		m := image.NewNRGBA64(image.Rect(0, 0, 1, 1))
		m.SetNRGBA64(0, 0, color.NRGBA64{0x10ff, 0x2000, 0xf080, alpha})
		var file bytes.Buffer
		_ = png.Encode(&file, m)
		if got, err := decode(file.Bytes(), Size{1, 1, 3}); string(got) != "\x10\x20\xf0" {
			t.Errorf("alpha %d: %x, %v", alpha, got, err)
		}
		f, _ := Open(file.Bytes())
		want := slices.Repeat([]uint16{0x10ff, 0x2000, 0xf080}, 4)
		if got, err := f.Decode16(Size{2, 2, 3}); !f.Has16Bits() || !slices.Equal(got, want) {
			t.Errorf("alpha %d, with all bits: %x, %v", alpha, got, err)
		}
	}
}

// claiming returns a PNG whose header states a size that does not match its pixels.
func claiming(t *testing.T, width, height uint32) []byte {
	file := read(t, "testdata/rgb.png")
	binary.BigEndian.PutUint32(file[16:], width)
	binary.BigEndian.PutUint32(file[20:], height)
	binary.BigEndian.PutUint32(file[29:], crc32.ChecksumIEEE(file[12:29]))
	return file
}

func TestBadFilesAreRefusedByTheirHeaders(t *testing.T) {
	photo := read(t, "testdata/progressive.jpg")
	scan := bytes.LastIndex(photo, []byte{0xff, markScan})
	scans := append(bytes.Clone(photo[:scan]), bytes.Repeat(photo[scan:len(photo)-2], 100)...)
	huge := bytes.Clone(photo)
	copy(huge[bytes.Index(huge, []byte{0xff, markProgressive})+5:], "\x70\x00\x70\x00")
	for say, file := range map[string][]byte{
		"20000 × 20000 pixels":  claiming(t, 20000, 20000),
		"1 × 1000000 pixels":    claiming(t, 1, 1000000),
		"28672 × 28672 pixels":  huge,
		"more than 64 scans":    scans,
		"is HEIC; expected PNG": []byte("\x00\x00\x00\x18ftypheic\x00\x00\x00\x00"),
		"is WebP; expected PNG": []byte("RIFF\x24\x00\x00\x00WEBPVP8 "),
		"the PNG is damaged":    []byte(pngMagic),
		"the JPEG is damaged":   photo[:30],
		"not a PNG or JPEG fil": []byte("<html>"),
	} {
		if _, err := Open(file); err == nil || !strings.Contains(err.Error(), say) {
			t.Errorf("%v, want %s", err, say)
		}
	}
	for _, name := range []string{"rgb.png", "rgb.jpg", "progressive.jpg"} {
		file := read(t, "testdata/"+name)
		if _, err := decode(file[:len(file)-40], Size{2, 2, 3}); err == nil {
			t.Errorf("%s was cut off, and is taken", name)
		}
	}
}

func TestMemoryBoundsDecoding(t *testing.T) {
	tier.Long.Require(t)
	bounds, to := image.Rect(0, 0, 900, 700), Size{224, 224, 3}
	var files [3]bytes.Buffer
	_ = png.Encode(&files[0], image.NewNRGBA64(bounds))
	_ = jpeg.Encode(&files[1], image.NewRGBA(bounds), nil)
	// the header will claim a larger size, so decoding fails late
	files[2].Write(read(t, "testdata/progressive.jpg"))
	b := files[2].Bytes()
	copy(b[bytes.Index(b, []byte{0xff, markProgressive})+5:], "\x02\xbc\x03\x84")
	for i := range files {
		f, err := Open(files[i].Bytes())
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _ = f.Decode(to)
		runtime.ReadMemStats(&after)
		if took := int64(after.TotalAlloc - before.TotalAlloc); took > f.Memory(to) ||
			f.Fits(to, took-1) == nil || f.Fits(to, f.Memory(to)) != nil {
			t.Errorf("file %d took %d bytes, and was to take %d", i, took, f.Memory(to))
		}
	}
}

func TestTexts(t *testing.T) {
	file, size := read(t, "testdata/rgb.png"), Size{5, 3, 3}
	want, _ := decode(file, size)
	packed := make([]float64, 8)
	Pack(want, packed)
	plain := base64.StdEncoding.EncodeToString(file)
	for i, text := range []string{string(file), plain, plain[:76] + "\n" + plain[76:] + "\n",
		base64.RawURLEncoding.EncodeToString(file), "data:image/png;base64," + plain,
		PackedText(packed, size)} {
		f, err := OpenText(text)
		if err != nil {
			t.Fatalf("text %d: %v", i, err)
		}
		if got, err := f.Decode(size); !bytes.Equal(got, want) {
			t.Errorf("text %d gives other pixels: %v", i, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, name := range []string{"palette-alpha.png", "progressive.jpg", "orientation-6.jpg",
		"orientation-7.jpg", "cmyk.jpg", "exif.png", "xmp.png", "xmp.jpg", "no-tables.jpg"} {
		f.Add(string(read(f, "testdata/"+name)))
	}
	f.Fuzz(func(t *testing.T, text string) {
		orientationIn([]byte(text))
		to := Size{5, 3, 1 + len(text)%2*2}
		file, err := OpenText(text)
		if err != nil || file.Fits(to, 4<<20) != nil {
			return
		}
		if pixels, err := file.Decode(to); err == nil && len(pixels) != to.Values() {
			t.Errorf("%d values", len(pixels))
		}
	})
}

// BenchmarkPhoto decodes and resizes a JPEG of 12 megapixels.
func BenchmarkPhoto(b *testing.B) {
	m := image.NewRGBA(image.Rect(0, 0, 4032, 3024))
	for i := range m.Pix {
		m.Pix[i] = byte(i/4%4032/16 + i*i>>9%16)
	}
	var file bytes.Buffer
	_ = jpeg.Encode(&file, m, &jpeg.Options{Quality: 90})
	for b.Loop() {
		if _, err := decode(file.Bytes(), Size{224, 224, 3}); err != nil {
			b.Fatal(err)
		}
	}
}
