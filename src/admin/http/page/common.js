'use strict';
const SLOTS = 16384, KEPT_EVENTS = 400, KEPT_SAMPLES = 120, SHORTEST_SAMPLE = 0.5;
const byId = id => document.getElementById(id);
const state = {
  events: [],
  since: 0,
  runId: '',
  samples: [],
  last: null,
  requests: null,
  picked: 0
};

// --- Making elements -----------------------------------------------------------------------------
function make(tag, attributes, ...children) {
  const svg = ['path', 'circle', 'text', 'title', 'g'].includes(tag);
  const element = svg ? document.createElementNS('http://www.w3.org/2000/svg', tag) :
                        document.createElement(tag);
  for (const [name, value] of Object.entries(attributes || {})) element.setAttribute(name, value);
  for (const child of children.flat())
    if (child !== null && child !== undefined) element.append(child);
  return element;
}
const fill = (id, ...children) => byId(id).replaceChildren(...children.flat());

// --- Words ---------------------------------------------------------------------------------------
const count = n => n.toLocaleString('en');
const counted = (n, thing) => `${count(n)} ${thing}${n === 1 ? '' : 's'}`;
const bytes = n => n < 1000 ? `${Math.round(n)} B` :
    n < 1e6 ? `${(n / 1e3).toFixed(1)} kB` :
    n < 1e9 ? `${(n / 1e6).toFixed(1)} MB` :
              `${(n / 1e9).toFixed(1)} GB`;
const duration = s => s < 0.001 ? `${Math.round(s * 1e6)} µs` :
    s < 1 ? `${(s * 1000).toFixed(s < 0.01 ? 1 : 0)} ms` :
            `${s.toFixed(s < 10 ? 2 : 0)} s`;
function span(ms) {
  const s = Math.floor(ms / 1000);
  if (s < 120) return `${s} s`;
  if (s < 7200) return `${Math.floor(s / 60)} min`;
  return s < 172800 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86400)} d`;
}
const clock = ms => {
  const t = new Date(ms);
  return t.toLocaleTimeString('en-GB') + '.' + String(t.getMilliseconds()).padStart(3, '0');
};
const nameOf = node => node.name || `${node.host}:${node.port}`;

// --- Colours -------------------------------------------------------------------------------------
// One for each owner of slots, the same on each node's page. No red, which means failure.
const HUES = [214, 158, 36, 272, 188, 318, 88, 242, 54, 296];
const colourNumber = i => `hsl(${HUES[i] || 30 + Math.round(i * 47.3) % 300} 56% var(--lightness))`;
function shardsOf(status) {
  const shards = new Map();
  for (const node of status.nodes) {
    if (node.handshake) continue;
    if (!shards.has(node.shard)) shards.set(node.shard, []);
    shards.get(node.shard).push(node);
  }
  const sorted = [...shards.keys()].sort();
  const colour = new Map(sorted.map((shard, i) => [shard, colourNumber(i)]));
  return {groups: shards, colour};
}

// --- Tables --------------------------------------------------------------------------------------
const TONES = {
  ok: 'ok', online: 'ok', joining: 'info', leaving: 'info', yielding: 'info',
  note: 'info', degraded: 'warn', suspected: 'warn', down: 'bad', failed: 'bad'
};
const headRow = (...titles) => make(
    'tr', {}, titles.map(([text, end]) => make('th', end ? {class: 'end'} : {}, text)));
const figure = value => make('td', {class: 'end num'}, value);
const sizeOf = slots => slots.reduce((sum, [first, last]) => sum + last - first + 1, 0);
const swatch = colour => make(
    'span', {class: 'swatch', style: `display:inline-block;margin-right:8px;background:${colour}`});

// --- The state of a Server -----------------------------------------------------------------------
function drawHeader(verdict, address, whileDown) {
  const {survives} = verdict;
  document.title = `${verdict.cluster_name || 'clusterkit'} ${address}`;
  byId('title').textContent = address;
  byId('state').className = `pill ${TONES[verdict.state]}`;
  byId('state').textContent = survives < 0 ? whileDown :
      `${verdict.state}: survives ${survives} more failure${survives === 1 ? '' : 's'}`;
}
const findingOf = finding => make(
    'div', {class: TONES[finding.level]}, finding.text,
    finding.remedy ? make('span', {}, ` – ${finding.remedy}${finding.command ? ':' : ''}`) : null,
    finding.command ? make('code', {class: 'mono'}, finding.command) : null);

// --- The ring ------------------------------------------------------------------------------------
function arc(from, to, inner, outer) {
  // An arc whose ends round to the same point is not drawn.
  if (to - from >= SLOTS) to = from + SLOTS - 1;
  const at = (slot, r) => {
    const a = slot / SLOTS * 2 * Math.PI - Math.PI / 2;
    return `${(100 + r * Math.cos(a)).toFixed(3)} ${(100 + r * Math.sin(a)).toFixed(3)}`;
  };
  const large = (to - from) / SLOTS > 0.5 ? 1 : 0;
  return `M${at(from, outer)}A${outer} ${outer} 0 ${large} 1 ${at(to, outer)}L${at(to, inner)}` +
      `A${inner} ${inner} 0 ${large} 0 ${at(from, inner)}Z`;
}
// `owners` are nodes with their slots, and `colourOf` gives each its colour. The ring has `whole`
// pieces, which are slots unless they are the partitions of a group.
function drawRing(status, owners, colourOf, served, whole = SLOTS, piece = 'slot') {
  const scale = SLOTS / whole;
  const parts = [make(
      'circle',
      {cx: 100, cy: 100, r: 79, fill: 'none', stroke: 'var(--hole)', 'stroke-width': 22})];
  for (const node of owners) {
    for (const [first, last] of node.slots) {
      const failed = node.health === 'fail';
      parts.push(make(
          'path', {
            d: arc(first * scale, (last + 1) * scale, 68, 90),
            fill: failed ? 'var(--bad)' : colourOf(node),
            stroke: 'var(--card)',
            'stroke-width': (last + 1 - first) * scale > 41 ? 0.8 : 0,
            opacity: node.idle ? 0.2 : node.health === 'pfail' ? 0.45 : 1,
            'data-owner': node.id
          },
          make('title', {}, `${nameOf(node)}: ${first}-${last}${failed ? ' (failed)' : ''}`)));
    }
  }
  for (const open of status.open_slots) {
    for (const [first, last] of open.slots) {
      parts.push(make(
          'path', {d: arc(first, Math.max(last + 1, first + 60), 93, 98), fill: 'var(--warn)'},
          make('title', {}, `${open.direction} ${first}-${last}`)));
    }
  }
  parts.push(make(
      'text', {x: 100, y: 100, 'font-size': 24, 'font-weight': 600},
      `${Math.floor(served / whole * 1000) / 10}%`));
  parts.push(
      make('text', {x: 100, y: 116, class: 'hint'}, `${count(served)} of ${count(whole)} served`));
  fill('ring', parts);
  fill(
      'legend',
      owners.map(
          node => make(
              'li', {}, make('span', {
                class: 'swatch',
                style: `background:${
                    node.health === 'fail' ? 'var(--bad)' : colourOf(node)}`
              }),
              make('span', {}, nameOf(node)),
              make('span', {class: 'soft num right'}, counted(node.slot_count, piece)))));
}
