// A bare node, such as that of kvserver.

// --- Nodes ---------------------------------------------------------------------------------------
const HEALTH = {
  online: ['ok', 'online'],
  pfail: ['warn', 'suspected'],
  fail: ['bad', 'failed']
};
function drawNodes(status, shards) {
  const head = ['node', 'state', 'epoch', 'slots', 'offset', 'lag', 'links', 'answered'];
  const rows = [make(
      'tr', {}, head.map((text, i) => make('th', i >= 2 && i <= 5 ? {class: 'end'} : {}, text)))];
  const order =
      [...shards.groups.values()]
          .map(group => {
            group.sort((a, b) => (a.role === b.role ? a.id < b.id : a.role === 'primary') ? -1 : 1);
            return group;
          })
          .sort(
              (a, b) => (a[0].slots[0] || [SLOTS])[0] - (b[0].slots[0] || [SLOTS])[0] ||
                  (a[0].id < b[0].id ? -1 : 1));
  for (const group of order) {
    const primary =
        group.find(node => node.role === 'primary' && node.health !== 'fail') || group[0];
    group.forEach((node, i) => {
      const [tone, word] = HEALTH[node.health];
      const lag = node.role === 'replica' && node.history === primary.history ?
          Math.max(0, primary.offset - node.offset) :
          null;
      rows.push(make(
          'tr', {
            class: `${i === 0 ? 'shard' : ''} ${node.role} ${node.health === 'fail' ? 'gone' : ''}`,
            'data-node': node.id
          },
          make(
              'td', {title: node.id}, make('span', {
                class: 'swatch',
                style: `display:inline-block;margin-right:8px;background:${
                    shards.colour.get(node.shard)};opacity:${node.role === 'primary' ? 1 : 0.4}`
              }),
              make('span', {class: 'name'}, nameOf(node)),
              node.self ? make('span', {class: 'pill info me'}, 'this node') : null,
              make(
                  'span', {class: 'soft'},
                  ` ${node.voting === 'witness' ? 'witness' : node.role}`)),
          make('td', {class: 'state'}, make('span', {class: `pill ${tone}`}, word)),
          make('td', {class: 'end num'}, count(node.config_epoch)),
          make('td', {class: 'end num'}, node.slot_count ? count(node.slot_count) : ''),
          make(
              'td', {class: 'end num'},
              node.synced || node.role === 'primary' ? count(node.offset) : 'not synced'),
          make('td', {class: 'end num'}, lag === null ? '' : count(lag)),
          make(
              'td', {
                title: `our link ${node.links.to ? 'up' : 'down'}, its link ${
                    node.links.from ? 'up' : 'down'}`
              },
              node.self ? '' : `${node.links.to ? '→' : '·'} ${node.links.from ? '←' : '·'}`),
          make(
              'td', {class: 'num soft'},
              node.self || node.pong_ms === null ? '' : `${span(node.pong_ms)} ago`)));
    });
  }
  for (const node of status.nodes.filter(other => other.handshake)) {
    rows.push(make(
        'tr', {},
        make(
            'td', {colspan: 8, class: 'soft'}, `${node.host}:${node.bus_port}: being introduced`)));
  }
  fill('nodes', rows);
}

function drawFacts(status) {
  const {server, cluster} = status;
  const facts = [
    fact(span(server.uptime_ms), 'up'), fact(count(server.keys), 'keys'),
    fact(count(server.commands_per_second), 'commands/s')
  ];
  if (cluster.enabled) {
    const self = status.nodes.find(node => node.self);
    const lease = cluster.lease_ms === null || self.slot_count === 0 ? 'none' :
        cluster.lease_ms < 0                                         ? 'lapsed' :
                               duration(cluster.lease_ms / 1000);
    facts.push(
        fact(lease, 'lease'), fact(`${cluster.quorum} of ${cluster.voters}`, 'votes decide'),
        fact(cluster.current_epoch, 'epoch'),
        fact(count(total(status, 'votes_granted')), 'votes given'),
        fact(count(total(status, 'votes_refused')), 'votes refused'),
        fact(count(total(status, 'elections_won')), 'elections won'));
    const survived = cluster.failures_survived;
    if (survived !== null) {
      facts.push(survived < 0 ? fact('none', 'majority') : fact(survived, 'more voters may fail'));
    }
  }
  fill('facts', facts);
}

// --- What is under way ---------------------------------------------------------------------------
function drawNow(status) {
  const lines = [], names = new Map(status.nodes.map(node => [node.id, nameOf(node)]));
  for (const node of status.nodes) {
    if (node.health === 'fail' && node.role === 'primary' && node.slot_count)
      lines.push([
        'bad', `${nameOf(node)} has failed; ${count(node.slot_count)} slots wait for its successor.`
      ]);
    if (node.health === 'pfail')
      lines.push(['warn', `${nameOf(node)} is suspected, by ${node.failure_reports} others, too.`]);
  }
  if (gauge(status, 'campaigning')) lines.push(['info', 'Election: this node asks for votes.']);
  if (status.cluster.data_missing)
    lines.push(['bad', 'The data of this node\'s slots is missing: it does not serve them.']);
  const recent = state.events
                     .filter(
                         event => event.kind === 'ElectionEnded' &&
                             status.server.time_ms - event.time_ms < 30000)
                     .at(-1);
  if (recent) lines.push([recent.text.includes(' won ') ? 'ok' : 'warn', words(recent.text) + '.']);
  if (status.move)
    lines.push([
      'info',
      `Slots move to ${names.get(status.move.target) || 'another node'}: ${
          count(status.move.left)} left.`
    ]);
  for (const open of status.open_slots) {
    const slots = open.slots.reduce((sum, [first, last]) => sum + last - first + 1, 0);
    lines.push([
      'info',
      `${count(slots)} ${slots === 1 ? 'slot' : 'slots'} ${
          open.direction === 'exporting' ?
              'on the way to' :
              'arriving from'} ${names.get(open.peer) || 'another node'}.`
    ]);
  }
  fill('now', lines.map(([tone, text]) => make('div', {class: tone}, text)));
}

function drawNode(status) {
  const {server, cluster} = status;
  document.title = `kvserver ${server.port}`;
  const self = status.nodes.find(node => node.self);
  byId('title').textContent = self ? `${nameOf(self)}` : `kvserver on port ${server.port}`;
  byId('state').className = `pill ${
      !cluster.enabled           ? 'info' :
          cluster.state === 'ok' ? 'ok' :
                                   'bad'}`;
  byId('state').textContent = !cluster.enabled ? 'no cluster' :
      cluster.state === 'ok'                   ? 'cluster ok' :
                                                 `cluster fail: ${cluster.reason}`;
  byId('subtitle').textContent =
      cluster.enabled ? `${cluster.nodes_known} nodes, epoch ${cluster.current_epoch}` : '';
  drawFacts(status);
  if (!cluster.enabled) return;
  const shards = shardsOf(status);
  drawRing(
      status, status.nodes.filter(node => node.slot_count > 0),
      node => shards.colour.get(node.shard), cluster.slots_assigned - cluster.slots_fail);
  drawNodes(status, shards);
  drawTraffic(status);
  drawTimes(status);
  drawNow(status);
}
