package shopsfile

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// maxNameLength leaves room for what makes a name unique. Nodes and models may have 63 characters.
const maxNameLength = 40

var (
	invalidNameChars = regexp.MustCompile(`[^a-z0-9_]+`)
	ligatures        = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o",
		"ł", "l", "đ", "d", "ı", "i")
)

// slug returns a text in the characters of names. Latin letters lose their accents. Letters of
// other scripts become their code points, such as u9000, and nonLatin reports that there were some.
func slug(text string) (name string, nonLatin bool) {
	var b strings.Builder
	for _, r := range norm.NFC.String(ligatures.Replace(strings.ToLower(text))) {
		switch base := []rune(norm.NFKD.String(string(r)))[0]; {
		case base <= unicode.MaxASCII:
			b.WriteRune(base)
		case unicode.IsLetter(r):
			fmt.Fprintf(&b, "-u%04x-", r)
			nonLatin = true
		default:
			b.WriteByte('-')
		}
	}
	name = strings.Trim(invalidNameChars.ReplaceAllString(b.String(), "-"), "-_")
	return strings.TrimRight(name[:min(len(name), maxNameLength)], "-"), nonLatin
}

// ModelName returns the name of the job, the model and the table that predict a label.
func ModelName(label string) string {
	name, _ := slug(label)
	return cmp.Or(name, "model")
}

// nameShops returns a shop for each file, with a name that no other has. That is the file's name.
// If files share it, their folders or else their extensions tell them apart. A file whose name is
// in another script, or that is still like another, gets its number.
func nameShops(files []string) []Shop {
	namers := []func(path string) string{
		stem,
		func(path string) string { return folderOf(path) + "-" + stem(path) },
		filepath.Base,
	}
	shops := make([]Shop, len(files))
	for _, namer := range namers {
		names, count := make([]string, len(files)), map[string]int{}
		for i, file := range files {
			if name, nonLatin := slug(namer(file)); !nonLatin && shops[i].Name == "" {
				names[i] = name
				count[name]++
			}
		}
		for i, name := range names {
			own, _ := slug(stem(files[i]))
			if own != "" && count[name] == 1 && !nameTaken(shops, name) {
				shops[i].Name = name
			}
		}
	}
	for i, file := range files {
		shops[i].File = file
	}
	return numberUnnamed(shops)
}

// numberUnnamed names the shops that have no name yet by their positions.
func numberUnnamed(shops []Shop) []Shop {
	for i := range shops {
		for n := i + 1; shops[i].Name == ""; n++ {
			if name := fmt.Sprint("shop-", n); !nameTaken(shops, name) {
				shops[i].Name = name
			}
		}
	}
	return shops
}

func nameTaken(shops []Shop, name string) bool {
	return slices.ContainsFunc(shops, func(s Shop) bool { return s.Name == name })
}

// stem returns a file's name without its extensions, such as .csv.gz.
func stem(path string) string {
	name := filepath.Base(path)
	for range 2 {
		ext := strings.ToLower(filepath.Ext(name))
		if ext == ".gz" || slices.Contains(tableExtensions, ext) ||
			slices.Contains(fallbackExtensions, ext) {
			name = name[:len(name)-len(ext)]
		}
	}
	return name
}

func folderOf(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		path = whole
	}
	return filepath.Base(filepath.Dir(path))
}
