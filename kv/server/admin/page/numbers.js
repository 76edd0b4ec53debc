// @ts-check
// Formats the numbers of the status page.

const numberFormat = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })

/** @param {number | undefined} n */
export const formatNumber = (n) => (n === undefined ? '–' : n > 0 && n < 1 ? n.toFixed(1) : numberFormat.format(n))

/** @param {number} n */
export function formatBytes(n) {
  const unit = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), 5)
  const value = n / 1024 ** unit
  return `${value.toFixed(unit > 0 && value < 10 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][unit]}`
}
