package bench

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"slices"
)

// The layout of a growth chart, in pixels. Each load has a panel.
const (
	panelColumns            = 3
	panelWidth, panelHeight = chartWidth / panelColumns, 200
	plotLeft, plotTop       = 44, 28
	plotWidth, plotHeight   = 200, 140
	// The vertical axis goes from 1/plotRange to plotRange.
	plotRange = 16
)

var clientColors = map[string]string{sentinelClient: "#d55e00", spreadClient: "#8c959f", clusterClient: "#0072b2", goClient: "#009e73"}

// growthChart draws the capacities as an SVG image. Each series has the rows of one load and one kind of client.
func growthChart(series [][]GrowthRow) []byte {
	var loads []string
	var b bytes.Buffer
	for _, rows := range series {
		isNew := !slices.Contains(loads, rows[0].Load)
		if isNew {
			loads = append(loads, rows[0].Load)
		}
		panel := slices.Index(loads, rows[0].Load)
		fmt.Fprintf(&b, `<g transform="translate(%d %d)">`+"\n",
			panel%panelColumns*panelWidth+plotLeft, chartTop+panel/panelColumns*panelHeight+plotTop)
		if isNew {
			drawAxes(&b, rows)
		}
		fmt.Fprintf(&b, `<polyline fill="none" stroke-width="2" stroke="%s" points="`, clientColors[rows[0].Client])
		for i, r := range rows {
			fmt.Fprintf(&b, "%d,%.0f ", plotX(i, len(rows)), plotY(r.CapacityRatio))
		}
		b.WriteString("\"/>\n</g>\n")
	}
	fmt.Fprintf(&b, `<text x="%d" y="22" font-size="14" font-weight="bold">Capacity by number of nodes, relative to %d nodes</text>`+"\n",
		chartMargin, series[0][0].Nodes)
	for i, kind := range GrowthClients {
		fmt.Fprintf(&b, `<text x="%d" y="44" font-weight="bold" fill="%s">— %s clients</text>`+"\n", chartMargin+150*i, clientColors[kind], kind)
	}
	height := chartTop + (len(loads)+panelColumns-1)/panelColumns*panelHeight
	return fmt.Appendf(nil, chartHeader+"%s</svg>\n", chartWidth, height, b.Bytes())
}

func drawAxes(b *bytes.Buffer, rows []GrowthRow) {
	fmt.Fprintf(b, `<text y="-10" font-weight="bold">%s</text>`+"\n", html.EscapeString(rows[0].Load))
	for ratio := 1.0 / plotRange; ratio <= plotRange; ratio *= 2 {
		color, label := "#e1e4e8", fmt.Sprint(ratio)
		if ratio == 1 {
			color = "#1f2328"
		} else if ratio < 1 {
			label = fmt.Sprint("1/", 1/ratio)
		}
		fmt.Fprintf(b, `<path d="M0 %.0fh%d" stroke="%s"/><text x="-6" y="%.0f" text-anchor="end">%s</text>`+"\n",
			plotY(ratio), plotWidth, color, plotY(ratio)+4, label)
	}
	for i, r := range rows {
		fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="middle">%d</text>`+"\n", plotX(i, len(rows)), plotHeight+16, r.Nodes)
	}
}

func plotX(i, count int) int { return plotWidth * i / max(count-1, 1) }

// plotY is logarithmic, so that a gain and a loss by the same factor look alike.
func plotY(ratio float64) float64 {
	ratio = min(max(ratio, 1.0/plotRange), plotRange)
	return plotHeight / 2 * (1 - math.Log2(ratio)/math.Log2(plotRange))
}
