package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/waits"
)

var (
	waitCount  = newDesc("waits_total", "Number of times that a request has begun to wait, by reason.", "layer", "reason")
	waitTime   = newDesc("wait_seconds_total", "Time that requests have spent waiting, including unfinished waits.", "layer", "reason")
	waitingNow = newDesc("waiting_requests", "Number of requests that wait now.", "layer", "reason")
	waitLasts  = newDesc("wait_lasting", "Whether understudy status has a note about waits for this reason on this node.", "layer", "reason")
)

// collectWaits reports every reason, so that the first wait shows as an increase.
func collectWaits(w *wire.CommandWaits, to chan<- prometheus.Metric) {
	if w == nil {
		w = new(wire.CommandWaits)
	}
	for r := range waits.Reasons {
		report := func(d *prometheus.Desc, kind prometheus.ValueType, v float64) {
			to <- prometheus.MustNewConstMetric(d, kind, v, r.Layer(), r.String())
		}
		report(waitCount, prometheus.CounterValue, float64(w.Total[r].Waits))
		report(waitTime, prometheus.CounterValue, w.Total[r].Time.Seconds())
		report(waitingNow, prometheus.GaugeValue, float64(w.Total[r].Waiting))
		report(waitLasts, prometheus.GaugeValue, boolValue(w.Lasting[r].Waits > 0))
	}
}

// Latency implements [admin.LatencyExporter].
func (e *exporter) Latency() (reads, writes wire.Latency) {
	return totalOf(e.commands.reads), totalOf(e.commands.writes)
}

func totalOf(histogram prometheus.Observer) wire.Latency {
	var m dto.Metric
	_ = histogram.(prometheus.Metric).Write(&m) // a histogram cannot fail
	return wire.Latency{Count: m.Histogram.GetSampleCount(), Time: time.Duration(m.Histogram.GetSampleSum() * float64(time.Second))}
}
