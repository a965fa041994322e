// A group: its members with their shares and tokens.

// A member's partitions, or its slots if the group has no partitions.
const shareOf = member => member.partitions || member.slots;

// Only a member itself knows its tokens. Of the others the metadata has a bound.
function tokenOf(member) {
  if (member.greatest_token !== null)
    return make('td', {class: 'mono', title: `its least token is ${member.least_token}`}, member.greatest_token);
  if (member.slots_held !== null || member.token_bound === null) return make('td', {class: 'soft'}, '–');
  return make('td', {class: 'mono soft'}, `≤ ${member.token_bound}`);
}
function drawMembers(cluster, piece, colourOf) {
  const {members} = cluster.group, controller = cluster.record && cluster.record.controller;
  byId('nodes-note').textContent = members.length === 1 ? '' :
      'Only a member itself knows its exact token. clusterkit-ctl status asks each.';
  const zoned = members.some(member => member.zone);
  const pairsOf = member => Object.entries(member.metadata).map(pair => pair.join('=')).join(' ');
  const described = members.some(pairsOf);
  fill(
      'nodes',
      headRow(['member'], ['state'], [`${piece}s`, 1], ['weight', 1], ['token'], ['vote'],
              ...zoned ? [['zone']] : [], ...described ? [['metadata']] : []),
      members.map(member => make(
          'tr', {class: member.health === 'failed' ? 'gone' : '', 'data-node': member.id},
          make('td', {title: member.id}, swatch(colourOf(member)),
               make('span', {class: 'name'}, member.address),
               member.id === cluster.self ? make('span', {class: 'pill info me'}, 'this one') : null),
          make('td', {class: 'state'}, make('span', {class: `pill ${TONES[member.state]}`}, member.state)),
          figure(count(member.slots_served ? sizeOf(shareOf(member)) : 0)),
          member.weight === null ? make('td', {class: 'end soft'}, '?') : figure(count(member.weight)),
          tokenOf(member),
          make('td', {class: 'soft'}, member.id === controller ? 'controller' : member.voter ? 'voter' : ''),
          zoned ? make('td', {class: 'clip', title: member.zone || ''}, member.zone || '–') : null,
          described ? make('td', {class: 'clip', title: pairsOf(member)}, pairsOf(member) || '–') : null)));
}
function drawGroupFacts(status, self) {
  const {server, service, cluster} = status, {group} = service;
  const ready = service.nodes.find(node => node.id === self.id).ready;
  const lease = cluster.lease_ms === null ? 'none' :
      cluster.lease_ms < 0 ? 'lapsed' : duration(cluster.lease_ms / 1000);
  fill(
      'facts', fact(span(server.uptime_ms), 'up'), fact(ready ? 'yes' : 'no', 'ready'),
      fact(lease, 'lease'), fact(count(self.slots_held), 'slots held'),
      fact(count(total(status, 'slots_gained')), 'gained in all'),
      fact(count(total(status, 'slots_lost')), 'given up in all'));
  const releasing = group.members.reduce((sum, member) => sum + member.slots_releasing, 0);
  byId('more').hidden = false;
  fill('more', make('h2', {}, 'The group'), make(
      'div', {class: 'facts', id: 'group'},
      fact(count(group.slots_unowned), 'slots without an owner'),
      fact(count(group.slots_awaiting_lease), 'of them wait for a lease'),
      fact(count(releasing), 'slots to be released'),
      group.config_version ?
          fact(`version ${group.config_version}`, `configuration, ${bytes(group.config_bytes)}`) :
          fact('none', 'configuration'),
      fact(group.arbiter, 'arbiter'),
      fact(service.record ? `${cluster.quorum} of ${cluster.voters}` : '–', 'votes decide')));
}
function drawGroup(status) {
  const cluster = status.service, {group} = cluster, {members} = group;
  const self = members.find(member => member.id === cluster.self);
  const colours = new Map(members.map((member, i) => [member.id, colourNumber(i)]));
  const colourOf = member => colours.get(member.id);
  const piece = group.partitions ? 'partition' : 'slot';
  drawHeader(cluster, self.address, 'down: no slot has an owner');
  byId('subtitle').textContent = `${cluster.cluster_name ? cluster.cluster_name + ': ' : ''}a group of ${
      counted(members.length, 'member')}${group.partitions ? ` with ${counted(group.partitions, piece)}` : ''}`;
  byId('ring-title').textContent = `${piece}s`;
  byId('facts-title').textContent = 'This member';
  byId('nodes-title').textContent = 'Members';
  const owners = members.filter(member => shareOf(member).length).map(member => ({
    id: member.id,
    name: member.address,
    health: member.health === 'failed' ? 'fail' : 'online',
    idle: !member.slots_served,
    slots: shareOf(member),
    slot_count: sizeOf(shareOf(member))
  }));
  const served = group.partitions ?
      owners.reduce((sum, owner) => sum + (owner.idle ? 0 : owner.slot_count), 0) :
      SLOTS - group.slots_unowned;
  drawRing(status, owners, colourOf, served, group.partitions || SLOTS, piece);
  drawGroupFacts(status, self);
  drawMembers(cluster, piece, colourOf);
  drawTraffic(status);
  drawTimes(status, TIMES.slice(0, 3));  // The others are those of elections, which a group lacks.
  fill('now', cluster.findings.map(findingOf));
}
