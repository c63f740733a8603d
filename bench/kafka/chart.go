package kafka

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// chart is horizontal bars, each stacked from the same parts.
type chart struct {
	name, title string
	format      string // of a bar's total
	parts       []string
	bars        []bar
}

type bar struct {
	label  string
	values []float64
}

func (b bar) total() (sum float64) {
	for _, value := range b.values {
		sum += value
	}
	return sum
}

// partColors can be told apart with any kind of color vision.
var partColors = []string{"#0072b2", "#009e73", "#e69f00"}

// svg has a white background, so that it can be read on a dark page.
func (c chart) svg() string {
	const width, labelWidth, barWidth, top, step, barHeight = 720, 210, 430, 64, 24, 17
	var longest float64
	for _, b := range c.bars {
		longest = max(longest, b.total())
	}
	var out strings.Builder
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">`+"\n",
		width, top+step*len(c.bars)+8)
	fmt.Fprintf(&out, `<rect width="100%%" height="100%%" fill="white"/><text x="12" y="24" font-weight="bold">%s</text>`+"\n", c.title)
	for i, part := range c.parts {
		x := labelWidth + 110*i
		fmt.Fprintf(&out, `<rect x="%d" y="38" width="12" height="12" fill="%s"/><text x="%d" y="49">%s</text>`+"\n", x, partColors[i], x+17, part)
	}
	for i, b := range c.bars {
		x, y := float64(labelWidth), top+step*i
		fmt.Fprintf(&out, `<text x="%d" y="%d" text-anchor="end">%s</text>`, labelWidth-8, y+13, b.label)
		for j, value := range b.values {
			length := value / longest * barWidth
			fmt.Fprintf(&out, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="%s"/>`, x, y, length, barHeight, partColors[j])
			x += length
		}
		fmt.Fprintf(&out, `<text x="%.1f" y="%d">%s</text>`+"\n", x+6, y+13, fmt.Sprintf(c.format, number(b.total())))
	}
	return out.String() + "</svg>\n"
}

// writeCharts does nothing without a directory.
func (t *table) writeCharts(dir string) error {
	if dir == "" {
		return nil
	}
	for _, c := range t.charts {
		if err := os.WriteFile(filepath.Join(dir, c.name+".svg"), []byte(c.svg()), 0o644); err != nil {
			return err
		}
	}
	return nil
}
