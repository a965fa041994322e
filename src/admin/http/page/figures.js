// The metrics of a node: its traffic and its times.

const metric = (status, name) => status.metrics.filter(entry => entry.name === name);
const total = (status, name) => metric(status, name).reduce((sum, entry) => sum + entry.value, 0);
const gauge = (status, name) => (metric(status, name)[0] || {value: 0}).value;
function fact(value, what) {
  return make('div', {}, make('b', {}, value), make('span', {}, what));
}

function drawTraffic(status) {
  const sample = {
    at: status.server.time_ms,
    sent: total(status, 'bytes_sent'),
    received: total(status, 'bytes_received')
  };
  // The first one tells of all the time before.
  const start = {at: sample.at - status.server.uptime_ms, sent: 0, received: 0};
  const last = state.samples.at(-1) || start;
  const seconds = (sample.at - last.at) / 1000;
  if (seconds >= SHORTEST_SAMPLE) {
    sample.out = (sample.sent - last.sent) / seconds;
    sample.in = (sample.received - last.received) / seconds;
    state.samples = [...state.samples, sample].slice(-KEPT_SAMPLES);
  }
  const known = state.samples, latest = known.at(-1) || {in: 0, out: 0};
  fill(
      'traffic',
      make(
          'div', {},
          make('div', {class: 'num'}, `${bytes(latest.out)}/s`),
          make('span', {class: 'soft'}, '→ sent')),
      make(
          'div', {},
          make('div', {class: 'num'}, `${bytes(latest.in)}/s`),
          make('span', {class: 'soft'}, '← received')));
  const most = Math.max(1, ...known.map(entry => Math.max(entry.in, entry.out)));
  const line = field =>
      known
          .map(
              (entry, i) =>
                  `${i ? 'L' : 'M'}${(i * 120 / Math.max(1, known.length - 1)).toFixed(1)} ${
                      (42 - entry[field] / most * 38).toFixed(1)}`)
          .join('') ||
      'M0 42';
  fill(
      'spark', make('path', {d: line('out'), stroke: 'var(--info)'}),
      make('path', {d: line('in'), stroke: 'var(--ok)'}));
  const kinds = metric(status, 'frames_sent')
                    .map((entry, i) => ({
                           kind: entry.labels.kind,
                           sent: entry.value,
                           received: metric(status, 'frames_received')[i].value
                         }))
                    .filter(entry => entry.sent + entry.received > 0)
                    .sort((a, b) => b.sent + b.received - a.sent - a.received);
  fill(
      'kinds',
      make(
          'tr', {}, make('th', {}, 'kind'), make('th', {class: 'end'}, 'sent'),
          make('th', {class: 'end'}, 'received')),
      kinds.map(
          entry => make(
              'tr', {}, make('td', {}, entry.kind),
              make('td', {class: 'end num'}, count(entry.sent)),
              make('td', {class: 'end num'}, count(entry.received)))));
}
const TIMES = [
  ['ping_round_trip_seconds', 'ping and answer'], ['save_seconds', 'saving the state'],
  ['pfail_to_fail_seconds', 'suspicion to agreement'], ['failover_seconds', 'failure to promotion'],
  ['convergence_majority_seconds', 'known to a majority'],
  ['convergence_all_seconds', 'known to all']
];
function drawTimes(status, shown = TIMES) {
  fill(
      'times',
      shown
          .map(([name, what]) => {
            const times = metric(status, name)[0];
            if (!times) return null;
            const most = Math.max(1, ...times.counts);
            return make(
                'div', {}, make('b', {}, times.count ? duration(times.sum / times.count) : '–'),
                make(
                    'div', {
                      class: 'bars',
                      title: times.counts
                                 .map(
                                     (n, i) => n ? `${n} up to ${
                                                       i < times.bounds.length ?
                                                           duration(times.bounds[i]) :
                                                           'more'}` :
                                                   '')
                                 .filter(Boolean)
                                 .join(', ')
                    },
                    times.counts.map(
                        n => make('i', {
                          style: `height:${Math.round(n / most * 100)}%;opacity:${n ? 1 : 0.15}`
                        }))),
                make('span', {}, `${what}, mean of ${count(times.count)}`));
          })
          .filter(Boolean));
}
