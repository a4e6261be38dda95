# Predicts how many minutes a trip through a city takes.
name: trips
unit: trip           # what one row represents, which is also the unit of privacy
label: minutes       # the column to predict
columns:
  - {name: pickup, kind: category, categories: [Astoria, Bloomingdale, Boerum Hill, Brooklyn Heights, Central Harlem,
      Central Harlem North, Central Park, DUMBO/Vinegar Hill, Downtown Brooklyn/MetroTech, East Harlem North,
      East Harlem South, East Williamsburg, Elmhurst, Elmhurst/Maspeth, Flushing, Forest Hills, Fort Greene,
      Hamilton Heights, Jackson Heights, Jamaica, Kew Gardens, Manhattanville, Morningside Heights, Park Slope,
      Queensbridge/Ravenswood, Rego Park, Sheepshead Bay, Steinway, Sunnyside, Upper East Side North,
      Washington Heights South, Williamsburg (North Side), Woodside], required: true}
  - {name: dropoff, kind: category, categories: [Allerton/Pelham Gardens, Alphabet City, Astoria, Astoria Park,
      Auburndale, Baisley Park, Bath Beach, Battery Park, Battery Park City, Bay Ridge, Bay Terrace/Fort Totten,
      Bayside, Bedford, Bedford Park, Bellerose, Belmont, Bensonhurst East, Bensonhurst West, Bloomingdale,
      Boerum Hill, Borough Park, Breezy Point/Fort Tilden/Riis Beach, Briarwood/Jamaica Hills, Brighton Beach,
      Bronx Park, Bronxdale, Brooklyn Heights, Brooklyn Navy Yard, Brownsville, Bushwick North, Bushwick South,
      Cambria Heights, Canarsie, Carroll Gardens, Central Harlem, Central Harlem North, Central Park, Chinatown,
      Claremont/Bathgate, Clinton East, Clinton Hill, Clinton West, Co-Op City, Cobble Hill, College Point,
      Columbia Street, Coney Island, Corona 56, Corona 57, Country Club, Crotona Park East, Crown Heights North,
      Crown Heights South, Cypress Hills, DUMBO/Vinegar Hill, Douglaston, Downtown Brooklyn/MetroTech, Dyker Heights,
      East Chelsea, East Concourse/Concourse Village, East Elmhurst, East Flatbush/Farragut,
      East Flatbush/Remsen Village, East Flushing, East Harlem North, East Harlem South, East New York,
      East New York/Pennsylvania Avenue, East Tremont, East Village, East Williamsburg, Eastchester, Elmhurst,
      Elmhurst/Maspeth, Erasmus, Far Rockaway, Financial District North, Financial District South,
      Flatbush/Ditmas Park, Flatiron, Flatlands, Flushing, Flushing Meadows-Corona Park, Fordham South, Forest Hills,
      Forest Park/Highland Park, Fort Greene, Fresh Meadows, Garment District, Glen Oaks, Glendale, Gowanus, Gramercy,
      Gravesend, Green-Wood Cemetery, Greenpoint, Greenwich Village North, Greenwich Village South, Hamilton Heights,
      Hammels/Arverne, Highbridge, Highbridge Park, Hillcrest/Pomonok, Hollis, Homecrest, Howard Beach, Hudson Sq,
      Hunts Point, Inwood, Inwood Hill Park, JFK Airport, Jackson Heights, Jamaica, Jamaica Estates, Kensington,
      Kew Gardens, Kew Gardens Hills, Kingsbridge Heights, Kips Bay, LaGuardia Airport, Laurelton, Lenox Hill East,
      Lenox Hill West, Lincoln Square East, Lincoln Square West, Little Italy/NoLiTa, Long Island City/Hunters Point,
      Long Island City/Queens Plaza, Longwood, Lower East Side, Madison, Manhattan Beach, Manhattan Valley,
      Manhattanville, Marble Hill, Marine Park/Floyd Bennett Field, Marine Park/Mill Basin, Maspeth,
      Meatpacking/West Village West, Melrose South, Middle Village, Midtown Center, Midtown East, Midtown North,
      Midtown South, Midwood, Morningside Heights, Morrisania/Melrose, Mott Haven/Port Morris, Mount Hope,
      Murray Hill, Murray Hill-Queens, Newark Airport, North Corona, Norwood, Oakland Gardens, Ocean Hill,
      Ocean Parkway South, Old Astoria, Ozone Park, Park Slope, Parkchester, Pelham Bay, Pelham Parkway,
      Penn Station/Madison Sq West, Prospect Heights, Prospect Park, Prospect-Lefferts Gardens, Queens Village,
      Queensboro Hill, Queensbridge/Ravenswood, Randalls Island, Red Hook, Rego Park, Richmond Hill, Ridgewood,
      Riverdale/North Riverdale/Fieldston, Rockaway Park, Roosevelt Island, Rosedale, Saint Albans,
      Saint Michaels Cemetery/Woodside, Schuylerville/Edgewater Park, Seaport, Sheepshead Bay, SoHo,
      Soundview/Bruckner, Soundview/Castle Hill, South Jamaica, South Ozone Park, South Williamsburg,
      Springfield Gardens North, Springfield Gardens South, Spuyten Duyvil/Kingsbridge, Starrett City, Steinway,
      Stuy Town/Peter Cooper Village, Stuyvesant Heights, Sunnyside, Sunset Park East, Sunset Park West,
      Sutton Place/Turtle Bay North, Times Sq/Theatre District, TriBeCa/Civic Center, Two Bridges/Seward Park,
      UN/Turtle Bay South, Union Sq, University Heights/Morris Heights, Upper East Side North, Upper East Side South,
      Upper West Side North, Upper West Side South, Van Cortlandt Park, Van Cortlandt Village, Van Nest/Morris Park,
      Washington Heights North, Washington Heights South, West Chelsea/Hudson Yards, West Concourse,
      West Farms/Bronx River, West Village, Westchester Village/Unionport, Whitestone, Willets Point,
      Williamsbridge/Olinville, Williamsburg (North Side), Williamsburg (South Side), Windsor Terrace, Woodhaven,
      Woodlawn/Wakefield, Woodside, World Trade Center, Yorkville East, Yorkville West]}
  - {name: start, kind: time, required: true}
  - {name: hour, part: hour, of: start}
  - {name: weekday, part: weekday, of: start}
  - {name: miles, kind: numeric, max: 100, longTail: true, required: true}
  - {name: minutes, kind: numeric, max: 120, required: true}
