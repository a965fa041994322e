// The events of the node, with their causes.

const QUIET =
    new Set(['SuspicionHeard', 'VoteCast', 'VoteDenied', 'NodeDetailsChanged', 'SlotTransferDue']);
// A service keeps dialling its seeds, and its nodes have no role or slots.
const QUIET_IN_A_SERVICE = new Set(['MeetFailed', 'VotingChanged']);
const QUIET_WITH_DATA = new Set(['RoleChanged', 'SlotsRebound', 'ConfigEpochChanged']);
// A group goes by tokens, and its findings say more than the state of the cluster.
const QUIET_IN_A_GROUP = new Set(['ConfigEpochChanged', 'ClusterStateChanged']);
// The core tells these of a group too, although it has neither roles nor data.
const NOT_OF_A_GROUP = new Set(['RoleChanged', 'CopiesChanged']);
function isQuiet({kind}) {
  const service = state.last && state.last.service;
  return QUIET.has(kind) || (service && QUIET_IN_A_SERVICE.has(kind)) ||
      (service && service.group && QUIET_IN_A_GROUP.has(kind)) ||
      (service && !service.group && QUIET_WITH_DATA.has(kind));
}
function toneOf(event) {
  if (/ -> fail|FAIL|state fail|halted|refused|stalled|missing|no majority/i.test(event.text)) return 'bad';
  if (/pfail|lost|given up|pause|timed out/i.test(event.text)) return 'warn';
  if (/won|state ok|is primary|online|done/i.test(event.text)) return 'ok';
  return 'info';
}
function words(text) {
  const names = new Map(
      (state.last ? state.last.nodes : []).map(node => [node.id.slice(0, 8), nameOf(node)]));
  return text.replace(/\b[0-9a-f]{8}(?:[0-9a-f]{32})?\b/g, id => names.get(id.slice(0, 8)) || id);
}
function chainOf(number) {
  const numbers = new Set(), all = new Map(state.events.map(event => [event.number, event]));
  for (let at = number; at && !numbers.has(at); at = (all.get(at) || {cause: 0}).cause)
    numbers.add(at);
  return numbers;
}
function drawEvents() {
  const all = byId('all').checked, chain = state.picked ? chainOf(state.picked) : new Set();
  const group = state.last && state.last.service && state.last.service.group;
  const shown =
      state.events.filter(event => !group || !NOT_OF_A_GROUP.has(event.kind))
          .filter(event => all || !isQuiet(event) || chain.has(event.number))
          .slice(-200)
          .reverse();
  fill('events', shown.map(event => {
    const item = make(
        'li', {
          class: `${toneOf(event)}-edge ${chain.has(event.number) ? 'chain' : ''} ${
              event.cause ? 'has-cause' : ''}`,
          'data-number': event.number,
          title: event.cause ? 'click for what led to it' : ''
        },
        make('span', {class: 'soft num'}, clock(event.time_ms)),
        make('span', {class: 'soft mono'}, `#${event.number}`),
        make(
            'span', {class: 'what'}, words(event.text),
            event.cause ? make('span', {class: 'soft mono'}, `  ← #${event.cause}`) : null));
    item.addEventListener('click', () => {
      state.picked = state.picked === event.number ? 0 : event.number;
      drawEvents();
    });
    return item;
  }));
  if (!shown.length) fill('events', make('li', {class: 'soft'}, 'nothing yet'));
}
byId('all').addEventListener('change', drawEvents);
