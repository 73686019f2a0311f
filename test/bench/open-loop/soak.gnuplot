# soak.ts defines `samples`, the name of its TSV file.
set terminal svg size 900,600 font "sans-serif,13" background "white"
array colors[3] = ["#0072b2", "#d55e00", "#009e73"]
array columns[4] = ["heap", "buffers", "rss", "descriptors"]
array titles[4] = ["Live heap, MiB", "Live buffers, MiB", "Resident set, MiB", "File descriptors"]
set datafile columnheaders
set yrange [0:*]
set autoscale xfix
set offsets 0, 0, graph 0.1, 0
set tics nomirror
set border 3
set grid linetype 1 linecolor "#e4e4e4"
set multiplot layout 2,2 margins 0.07,0.97,0.1,0.88 spacing 0.08,0.13 title "Three nodes under topic, producer, group and connection churn"
do for [panel = 1:4] {
  set title titles[panel] offset 0,-0.6
  set xlabel (panel > 2 ? "minutes" : "")
  if (panel == 1) { set key bottom right } else { unset key }
  plot for [node = 1:3] samples every 3::(node - 1) using "minute":(column(columns[panel])) \
    with lines linewidth 1.5 linecolor rgb colors[node] title "Node ".node
}
unset multiplot
